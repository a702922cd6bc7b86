// Deprecated names do the same as their replacements. released-surface.test.ts checks that the types exist.
import { Refusal } from '@coppice/authority'
import { startConfigServer } from '@coppice/configsvc/server'
import { withEtcdApi } from '@coppice/etcd-api'
import { isOwnPage, sendText } from '@coppice/monitoring'
import { describeEvent, describeFinding } from '@coppice/monitoring/diagnostics'
import { wordsOfEvent, wordsOfFinding } from '@coppice/lookout/words'
import { LeaseDeadline, meetsEveryQuorum, Tenure } from '@coppice/protocol'
import {
  hostReplica,
  openReplicaStore,
  startReplica,
  type MakeRoutes,
  type StartReplicaOptions,
} from '@coppice/replica/server'
import { Credentials, nodeBytes, nodeText } from '@coppice/runtime'
import { createLogger, HttpError, retryWhileOutOfFiles, withPatience } from '@coppice/runtime/server'
import { MUTANT_SCENARIOS, MUTANT_STORIES, MUTANTS, runSeed, SCENARIOS, STORIES } from '@coppice/sim'
import { vkvParts } from '@coppice/vkv/server'
import { expect, test } from 'vitest'
import { freeAddress } from '../kit/index.mjs'
import { freshDir, onCleanup } from '../integration/replica-shell/support.js'
import { TestCa } from './tls-kit.js'
import { jsonOf, RawClient } from './wire-kit.js'

const logger = createLogger({ id: 'r1', role: 'replica', write: () => undefined })
const hello: MakeRoutes = () =>
  new Map([['/hello', { for: 'anybody', answer: ({ response }) => sendText(response, 'hi') }]])
const supervisor = { by: 'server', backupAtMs: () => 1_234_000 } as const
const createGroup = async () => ({ ...vkvParts({}), logger })
const get = (address: string, path: string): Promise<Response> => fetch(`http://${address}${path}`)

async function common() {
  const address = await freeAddress()
  const peers = [{ id: 'c1', address }]
  const server = await startConfigServer({ dataDir: freshDir(), id: 'c1', listen: address, peers, wanted: 1, logger })
  onCleanup(() => server.stop())
  return { dataDir: freshDir(), id: 'r1', group: 'main', listen: '127.0.0.1:0', configServers: peers, logger }
}

test.each<[string, Partial<StartReplicaOptions>]>([
  ['current', { routes: hello, supervisor, createGroup }],
  ['deprecated', { shows: hello, keeper: supervisor, further: createGroup }],
])('startReplica takes the %s options', async (_, options) => {
  const replica = await startReplica({ ...(await common()), ...vkvParts({}), ...options })
  onCleanup(() => replica.stop())
  expect(await (await get(replica.address, '/hello')).text()).toBe('hi\n')
  expect((await get(replica.address, '/locks')).status).toBe(426)
  expect(await (await get(replica.address, '/stats')).text()).toContain('"backupAtMs":1234000')
  expect((await get(replica.address, '/groups')).status).toBe(200)
})

test.each(['maxProtocolVersion', 'speaks'])('hostReplica accepts %s', async (name) => {
  const options = await common()
  const store = await openReplicaStore(options.dataDir, { id: 'r1', group: 'main' })
  const replica = await hostReplica({ ...options, ...vkvParts({}), store, [name]: 5 })
  onCleanup(() => replica.stop())
  const client = new RawClient(replica.address)
  onCleanup(() => client.ws.terminate())
  await client.hello()
  expect(jsonOf(await client.frames.next())).toMatchObject({ speaks: 5 })
})

test('the parts of a group have their routes under both names', () => {
  for (const parts of [vkvParts({}), withEtcdApi(vkvParts({}))]) {
    expect(parts.routes).toBeTypeOf('function')
    expect({ ...parts }.shows).toBe(parts.routes)
  }
})

test('deprecated aliases equal their replacements', () => {
  expect(STORIES).toBe(SCENARIOS)
  expect(MUTANT_STORIES).toBe(MUTANT_SCENARIOS)
  expect(MUTANTS.map(({ story }) => story)).toEqual(MUTANTS.map(({ scenario }) => scenario))
  expect([Tenure, withPatience, Refusal]).toEqual([LeaseDeadline, retryWhileOutOfFiles, HttpError])
  expect([wordsOfEvent, wordsOfFinding]).toEqual([describeEvent, describeFinding])
})

test('helpers that the servers no longer use give their released results', () => {
  expect([meetsEveryQuorum(0, 1), meetsEveryQuorum(1, 3), meetsEveryQuorum(2, 3)]).toEqual([true, false, true])
  const from = (origin: string) =>
    isOwnPage({ headers: { origin, host: 'a.example', 'content-type': 'application/json' } } as never)
  expect([from('https://a.example'), from('https://b.example')]).toEqual([true, false])
})

test('credentials accept and report the authentication mode under the deprecated name door', async () => {
  const dataDir = freshDir()
  const issued = await (await TestCa.create()).issue('one/replica/r1')
  const credentials = Credentials.write(dataDir, { ...issued, door: 'both' })
  expect([credentials.door, credentials.authMode]).toEqual(['both', 'both'])
  credentials.setDoor('closed')
  expect([credentials.door, Credentials.open(dataDir)!.authMode]).toEqual(['closed', 'closed'])
})

test('runSeed accepts a scenario under the deprecated name story', async () => {
  const story = (): never => {
    throw new Error('the scenario has run')
  }
  const run = runSeed(1, { ports: { bytes: nodeBytes, text: nodeText }, quick: true, story })
  await expect(run).rejects.toThrow('the scenario has run')
})
