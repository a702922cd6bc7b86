// Trees that are not as one would wish: names that are no text, links, files above the limit, keys
// that lead out of a directory.
import { execFileSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'

const scratch = mkdtempSync(join(tmpdir(), 'coppice-tree-'))
let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(scratch, { recursive: true, force: true })
})

interface Moved {
  readonly files: number
  readonly digest: string
  readonly leftOut: { path: string; reason: string }[]
}

async function move(verb: 'import' | 'export', dir: string, prefix: string, exitCode = 0): Promise<Moved> {
  const config = cluster.addresses.join(',')
  const ran = await runCommand(['-o', 'json', '--config', config, 'kv', verb, dir, '--prefix', prefix])
  expect(ran.code, ran.err).toBe(exitCode)
  return JSON.parse(ran.out) as Moved
}

test('import lists odd names, links and oversized files by name', async () => {
  const dir = join(scratch, 'odd')
  mkdirSync(join(dir, 'sub', 'deeper'), { recursive: true })
  writeFileSync(join(dir, 'empty'), '')
  writeFileSync(join(dir, 'sub', 'ümläut and space'), 'text')
  writeFileSync(Buffer.concat([Buffer.from(`${dir}/`), Buffer.from([0x6e, 0xff, 0xfe])]), Buffer.from([0, 1, 2, 255]))
  writeFileSync(join(dir, 'sub', 'deeper', 'large-enough'), Buffer.alloc(16 * 1024 * 1024, 7))
  writeFileSync(join(dir, 'sub', 'too-large'), '')
  truncateSync(join(dir, 'sub', 'too-large'), 17 * 1024 * 1024)
  symlinkSync('/etc/passwd', join(dir, 'link'))
  const imported = await move('import', dir, 'odd/', 8)
  expect(imported.files).toBe(4)
  expect(imported.leftOut.map(({ path }) => path)).toEqual(['link', 'sub/too-large'])
  const out = join(scratch, 'odd-out')
  const exported = await move('export', out, 'odd/')
  expect(exported.digest).toBe(imported.digest)
  expect(readFileSync(join(out, 'sub', 'deeper', 'large-enough')).equals(Buffer.alloc(16 * 1024 * 1024, 7))).toBe(true)
})

test('export writes nothing outside its directory, whatever the keys are', async () => {
  const db = await cluster.connect()
  const hostile = ['../escaped', '/absolute', 'a/../../escaped', 'ok/../../../escaped', '']
  for (const name of hostile) await db.kv.put(`hostile/${name}`, 'x')
  await db.kv.put('hostile/through-link/file', 'x')
  await db.kv.put('hostile/fine', 'y')
  const outside = join(scratch, 'outside')
  const out = join(scratch, 'hostile')
  mkdirSync(outside)
  mkdirSync(out)
  symlinkSync(outside, join(out, 'through-link'))
  const refused = await runCommand(['--config', cluster.addresses.join(), 'kv', 'export', out, '--prefix', 'hostile/'])
  expect(refused).toMatchObject({ code: 4, err: expect.stringContaining('is not empty') })
  const exported = await move('export', join(scratch, 'new'), 'hostile/', 8)
  expect(exported.files).toBe(2)
  expect(exported.leftOut).toHaveLength(hostile.length)
  expect(readdirSync(outside)).toEqual([])
  expect(execFileSync('find', [scratch, '-name', 'escaped']).toString()).toBe('')
})
