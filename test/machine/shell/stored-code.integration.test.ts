// The files that a server keeps beside a machine: its code, and the note of the running call.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { FatalCalls } from '../../../packages/machine/src/shell/isolation/fatal-calls.ts'
import { isCodeReplaceable, retainCode, storedVersions } from '../../../packages/machine/src/shell/stored-code.ts'

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'coppice-machine-files-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

test('of a hundred releases, a server keeps those that its group uses or may use', () => {
  const code = { directory: newDirectory(), name: 'a-1', deployed: 100 }
  for (let version = 1; version <= 101; version++)
    for (const ending of ['mjs', 'json']) writeFileSync(join(code.directory, `a-1-${version}.${ending}`), '')
  retainCode(code, undefined, expect.fail)
  expect([storedVersions(code).length, isCodeReplaceable(code.directory)]).toEqual([101, false])
  retainCode(code, 'a-1/7', expect.fail)
  expect(storedVersions(code)).toEqual([7, 96, 97, 98, 99, 100])
  retainCode(code, 'a-1/100', expect.fail)
  expect(readdirSync(code.directory).sort()).toEqual(['a-1-100.json', 'a-1-100.mjs', 'replaceable'])
})

test('a fatal call inside a batch is refused after one more death, and the calls before it are not', () => {
  const directory = newDirectory()
  const named: string[] = []
  const runs = (server: number): boolean[] => {
    const calls = new FatalCalls(directory, server, expect.fail)
    const allowed = ['a', 'b', 'leak'].map((key) => calls.begin({ retryKey: () => (named.push(key), key) }))
    calls.close()
    return allowed
  }
  expect([runs(1), named]).toEqual([[true, true, true], ['a']])
  expect([2, 3, 4].map((server) => runs(server).indexOf(false))).toEqual([-1, -1, 2])
})

test('a call is refused once after two servers have died in it, and other calls are not', () => {
  const directory = newDirectory()
  const runs = (server: number, key: string): boolean => {
    const calls = new FatalCalls(directory, server, expect.fail)
    const isAllowed = calls.begin({ retryKey: () => key })
    if (!isAllowed) calls.end()
    calls.close()
    return isAllowed
  }
  expect([1, 1, 1, 2].map((server) => runs(server, 'leak'))).toEqual([true, true, true, true])
  expect([runs(3, 'other'), runs(4, 'leak'), runs(5, 'leak')]).toEqual([true, false, true])
})
