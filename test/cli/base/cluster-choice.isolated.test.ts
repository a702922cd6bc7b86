// A command acts on the cluster that its strongest source names, and takes nothing of another cluster along.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import type { Actor } from '../../../packages/cli/src/base/cluster-choice.ts'
import { configAddresses } from '../../../packages/cli/src/base/context.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'

const [CA, OTHER_CA] = [`sha256:${'ab'.repeat(32)}`, `sha256:${'cd'.repeat(32)}`]
/** The data directories: an open dev cluster, two secured ones, and an individual server of production. */
const dirs = vi.hoisted((): Record<string, { address?: string; ca?: string }> => ({
  scratch: { address: '127.0.0.1:7101' },
  production: { address: 'p:1', ca: 'ab' },
  staging: { address: 's:1', ca: 'cd' },
  c1: { ca: 'ab' },
}))
vi.mock('../../../packages/server/src/host/cluster-file.ts', () => ({
  readClusterFile: (dir: string) => dirs[dir]?.address && { configServers: [{ address: dirs[dir].address }] },
}))
vi.mock('../../../packages/server/src/security/own-credentials.ts', () => ({
  credentialsIn: (dir: string) => dirs[dir]?.ca && { rootFingerprints: [`sha256:${dirs[dir].ca.repeat(32)}`] },
}))

const URL = `coppice://p:1/orders?ca=${CA}`
const SHELL = { COPPICE_URL: URL, COPPICE_TOKEN: 'secret' }

function chosen(flags: Record<string, string>, env: Record<string, string>, file = {}, actor?: Actor) {
  const cwd = mkdtempSync(join(tmpdir(), 'coppice-choice-'))
  writeFileSync(join(cwd, 'coppice.json'), JSON.stringify(file))
  const settings = settingsOf(flags, env, cwd, actor)
  const { ca, token, group, data, dataGiven } = settings
  return { at: configAddresses(settings).join(), ca: ca?.join(), token, group, data: dataGiven ? data : undefined }
}

test.each([
  ['COPPICE_URL', SHELL, {}],
  ['COPPICE_CONFIG', { COPPICE_CONFIG: 'p:1', COPPICE_TOKEN: 'secret' }, {}],
  ['COPPICE_DATA', { COPPICE_DATA: 'production', COPPICE_TOKEN: 'secret' }, {}],
  ['coppice.json', {}, { config: URL, token: 'secret' }],
])('--data overrules the cluster, CA, group and token of %s', (_, env, file) => {
  expect(chosen({ data: 'scratch' }, env, file)).toEqual({ at: '127.0.0.1:7101', group: 'main', data: 'scratch' })
  expect(chosen({ data: 'staging' }, env, file)).toEqual({ at: 's:1', group: 'main', data: 'staging' })
  expect(() => chosen({ data: 'misspelt' }, env, file)).toThrow('no cluster found in misspelt')
})

test('the environment overrules coppice.json in the same way', () => {
  const file = { config: URL, token: 'secret' }
  expect(chosen({}, { COPPICE_DATA: 'staging' }, file)).toEqual({ at: 's:1', group: 'main', data: 'staging' })
  expect(chosen({}, { COPPICE_URL: 'coppice://s:1' }, file)).toEqual({ at: 's:1', group: 'main' })
})

test('the token and the group of a URL stay if the flag names the same cluster', () => {
  expect(chosen({ data: 'production' }, SHELL)).toMatchObject({ at: 'p:1', token: 'secret', group: 'orders' })
  expect(chosen({ config: `coppice://p:2?ca=${CA}` }, SHELL)).toMatchObject({ token: 'secret', group: 'main' })
})

test('a token goes to no other cluster than that of its source', () => {
  expect(chosen({}, { ...SHELL, COPPICE_CONFIG: 's:1' }).token).toBeUndefined()
  expect(chosen({ config: `coppice://p:1?ca=${OTHER_CA}` }, SHELL).token).toBeUndefined()
  expect(chosen({ config: 's:1' }, { COPPICE_CONFIG: 'p:1', COPPICE_TOKEN: 'secret' }).token).toBeUndefined()
  expect(chosen({ data: 'staging', token: 'given' }, SHELL).token).toBe('given')
})

test("the group in the flag's URL overrules COPPICE_GROUP", () => {
  expect(chosen({ config: URL }, { COPPICE_GROUP: 'logs' }).group).toBe('orders')
  expect(chosen({}, { ...SHELL, COPPICE_GROUP: 'logs' }).group).toBe('logs')
})

test('--config overrules the data directory of another cluster', () => {
  expect(chosen({ config: URL }, { COPPICE_DATA: 'staging' })).toEqual({ at: 'p:1', ca: CA, group: 'orders' })
  expect(chosen({ config: 'p:1' }, { COPPICE_DATA: 'scratch' }).data).toBeUndefined()
  expect(chosen({ config: 'p:1' }, { COPPICE_DATA: 'c1' }).data).toBe('c1')
})

test('an individual server takes addresses from the environment only if its CA can verify them', () => {
  expect(chosen({ data: 'c1' }, { COPPICE_CONFIG: 'p:1' })).toMatchObject({ at: 'p:1', data: 'c1' })
  expect(() => chosen({ data: 'c1' }, { COPPICE_URL: `coppice://s:1?ca=${OTHER_CA}` })).toThrow('--config')
})

test('two clusters in one source are refused', () => {
  expect(() => chosen({ config: URL, data: 'scratch' }, {})).toThrow('--config and --data name different clusters')
  expect(() => chosen({}, { ...SHELL, COPPICE_DATA: 'staging' })).toThrow('COPPICE_URL and COPPICE_DATA name')
  expect(chosen({ config: 'localhost:7101', data: 'scratch' }, {}).at).toBe('localhost:7101')
})

test('a command for a data directory ignores the URL of the environment, and refuses that of a flag', () => {
  const env = { ...SHELL, COPPICE_DATA: 'staging' }
  expect(chosen({}, env, {}, 'host')).toEqual({ at: 's:1', group: 'main', data: 'staging' })
  expect(() => chosen({ config: 'p:1' }, env, {}, 'host')).toThrow('acts on the servers in staging')
})

test('a replica takes its directory and its config servers from different sources', () => {
  expect(chosen({ data: 'r1' }, { COPPICE_CONFIG: 'p:1' }, {}, 'replica')).toMatchObject({ at: 'p:1', data: 'r1' })
})
