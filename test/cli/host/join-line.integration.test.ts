// The line with which a machine joins, and what people paste instead.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { joinLineFrom } from '../../../packages/cli/src/host/join-line.ts'
import { endOf, withoutSettings } from '../../kit/command.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-join-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

const URL = `coppice://10.0.0.1:7101?ca=sha256:${'ab'.repeat(32)}`

function pasted(text: string) {
  const file = join(dir, 'line')
  writeFileSync(file, text)
  return joinLineFrom(file)
}

test('a printed join line is parsed', async () => {
  expect(await pasted(`${URL}#join-secret\n`)).toEqual({
    configServers: ['10.0.0.1:7101'],
    ca: [`sha256:${'ab'.repeat(32)}`],
    secret: 'join-secret',
  })
})

test('another line of init is refused, and the error describes the right one', async () => {
  const described = 'begins with coppice:// and ends with #join-…'
  const refused = { exitCode: 2, message: expect.stringContaining(described) }
  for (const text of [`COPPICE_URL='${URL}' COPPICE_TOKEN='cop_secret'`, URL, 'coppice://10.0.0.1:7101#join-secret'])
    await expect(pasted(text)).rejects.toMatchObject(refused)
  await expect(pasted(`COPPICE_TOKEN='cop_secret'`)).rejects.toThrow(/^(?!.*cop_secret)/)
})

test('the process can exit after the line was pasted, although stdin stays open as on a terminal', async () => {
  const module = import.meta.resolve('../../../packages/cli/src/host/join-line.ts')
  const program = `import { joinLineFrom } from '${module}'; console.log((await joinLineFrom()).secret)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { env: withoutSettings() })
  onTestFinished(() => void child.kill())
  child.stdin.write(`\n${URL}#join-secret\n`)
  expect(await endOf(child)).toMatchObject({ code: 0, out: 'join-secret\n' })
})
