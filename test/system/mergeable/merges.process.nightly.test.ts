// coppice kv merge and kv get, as a user runs them, with a rule that all replicas have.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'

let cluster: Cluster
const dir = mkdtempSync(join(tmpdir(), 'coppice-merges-'))
const file = (name: string, text: string): string => {
  writeFileSync(join(dir, name), text)
  return join(dir, name)
}

beforeAll(async () => {
  process.env['COPPICE_MERGEABLES'] = file(
    'rules.mjs',
    "export default [{ name: 'budget', judge: ({ value }) => (value > 100 ? `over budget: ${value}` : undefined) }]",
  )
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
})
afterAll(async () => {
  delete process.env['COPPICE_MERGEABLES']
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

const coppice = (...args: readonly string[]): Promise<Ran> =>
  runCommand(['--config', cluster.addresses.join(','), 'kv', ...args])

test('get shows both edits of a text that was merged from two places', async () => {
  const merge = (...args: readonly string[]) => coppice('merge', 'notes', '--type', 'text', ...args)
  const base = file('base.txt', 'tent\nmap\nrope\n')
  expect(await merge('--mine', base)).toMatchObject({ code: 0, err: '' })
  expect(await merge('--base', base, '--mine', file('ada.txt', 'tent, blue\nmap\nrope\n'))).toMatchObject({ code: 0 })
  expect(await merge('--base', base, '--mine', file('bob.txt', 'tent\nmap\nrope\nknife\n'))).toMatchObject({ code: 0 })
  expect((await coppice('get', 'notes')).out).toBe('tent, blue\nmap\nrope\nknife\n')
  const conflict = await merge('--base', base, '--mine', file('eve.txt', 'tent, red\nmap\nrope\n'))
  expect(conflict).toMatchObject({ code: 4, err: expect.stringContaining('both sides have changed the same words') })
  const plain = await coppice('put', 'notes', 'x')
  expect(plain.err).toContain('mergeable value')
})

test.each([
  ['Windows', '\ufefftent\r\nmap\n', '\ufefftent\r\nmap\nrope\r\n', '\ufefftent\r\nmap\nrope\r\n'],
  ['Unix', 'tent\nmap\n', '\ufefftent\r\nmap\r\nrope\r\n', 'tent\nmap\nrope\n'],
])('a merge keeps the line ends of a text from %s', async (key, stored, edited, merged) => {
  const db = await connect(cluster.addresses)
  onTestFinished(() => db.close())
  await db.kv.merge([{ key, type: 'text', lca: { version: 0 }, incoming: { value: JSON.stringify(stored) } }])
  const { version } = (await db.kv.getMergeable(key))!
  const args = ['--type', 'text', '--base-version', `${version}`, '--mine', file('edited.txt', edited)]
  expect(await coppice('merge', key, ...args)).toMatchObject({ code: 0, err: '' })
  expect(JSON.parse((await db.kv.getMergeable(key))!.value)).toBe(merged)
})

test('a rule on the replicas refuses a merge, and the error gives the reason', async () => {
  const merge = (...args: readonly string[]) => coppice('merge', 'cost', '--type', 'counter', ...args)
  const [none, much, more] = ['0', '90', '20'].map((text, i) => file(`cost-${i}`, text)) as [string, string, string]
  expect(await merge('--mine', much, '--accept', 'budget')).toMatchObject({ code: 0 })
  expect(await merge('--base', none, '--mine', more)).toMatchObject({
    code: 4,
    err: expect.stringContaining('cost is not merged: over budget: 110'),
  })
  const shown = await coppice('get', 'cost', '-o', 'json')
  expect(JSON.parse(shown.out)).toMatchObject({ key: 'cost', value: 90, type: 'counter' })
  const wrong = await merge('--mine', file('bad', '"a"'))
  expect(wrong).toMatchObject({
    code: 2,
    err: expect.stringContaining('does not contain a valid value of type counter'),
  })
  const unknown = await merge('--mine', much, '--accept', 'capacity')
  expect(unknown.err).toContain('the servers of this group have no rule capacity')
})
