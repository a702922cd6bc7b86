// Planned changes under load: handovers, and SIGTERM of a member. No call fails, every write is applied once, no data
// is transferred, and no failover occurs.
import type { EpochSummary } from '@coppice/protocol'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { rounds, until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 3 })
})
afterAll(() => cluster?.stop())

test('repeated handovers under load fail no call and transfer no data', async () => {
  const load = new Load(await cluster.connect(), 'handed', 64)
  await load.moreWrites()
  for (let round = 0; round < rounds(20, 100); round++) {
    // The last member goes to the front, so each member is the primary in turn.
    const result = await cluster.admin.handover((await cluster.view()).state.members.at(-1)!, `handover-${round}`)
    expect(result.ok, result.message).toBe(true)
    await load.moreWrites(100)
    const [change, ...later] = await changesSince(result.epoch! - 1)
    expect(later).toEqual([])
    expect(change!.catchUp.map(({ how }) => how)).toEqual(['none', 'none', 'none'])
  }
  await load.finish()
  expect(load.unknown).toBe(0)
})

test('coppice handover makes the named member the primary', async () => {
  await cluster.whole()
  const { members } = (await cluster.view()).state
  const command = ['handover', members[1]!, '--config', cluster.addresses.join(','), '-o', 'json']
  const { code, out } = await runCommand(command)
  expect(code).toBe(0)
  expect(JSON.parse(out)).toMatchObject({ primary: members[1] })
  await cluster.whole([members[1]!, members[0]!, members[2]!])
  const unknown = await runCommand(['handover', 'r9', '--config', cluster.addresses.join(',')])
  expect(unknown.code).toBe(3)
})

test('coppice affinity stores its setting, and status shows it', async () => {
  const config = ['--config', cluster.addresses.join(',')]
  for (const mode of ['auto', 'off'] as const) {
    const { code, out } = await runCommand(['affinity', mode, ...config, '-o', 'json'])
    expect(code).toBe(0)
    expect(JSON.parse(out)).toMatchObject({ affinity: mode })
    const status = await runCommand(['status', ...config, '-o', 'json'])
    expect(JSON.parse(status.out)).toMatchObject({ affinity: mode })
  }
  expect((await runCommand(['affinity', 'sometimes', ...config])).code).toBe(2)
})

test('coppice timeouts sets, shows and resets the bounds, and refuses those that contradict each other', async () => {
  const timeouts = (...flags: string[]) =>
    runCommand(['timeouts', ...flags, '--config', cluster.addresses.join(','), '-o', 'json'])
  const defaults = JSON.parse((await timeouts()).out)
  expect((await timeouts('--max', '1m', '--slow', 'off')).code).toBe(0)
  expect(JSON.parse((await timeouts()).out)).toEqual({ ...defaults, maxFailMs: 60_000, slowMs: 0 })
  expect((await timeouts('--fail', '2m')).code).toBe(4)
  expect((await timeouts('--slow', 'never')).code).toBe(2)
  expect(JSON.parse((await timeouts('--reset')).out)).toEqual(defaults)
  expect((await cluster.view()).state).not.toHaveProperty('timeouts')
})

test('a member that gets SIGTERM under load leaves without a failover', async () => {
  const load = new Load(await cluster.connect(), 'ended', 64)
  for (const which of ['primary', 'backup'] as const) {
    await load.moreWrites()
    await cluster.whole()
    const { epoch, members } = (await cluster.view()).state
    const id = which === 'primary' ? members[0]! : members[1]!
    const { code } = await cluster.byId(id).stop()
    await load.moreWrites()
    expect(code).toBe(0)
    const since = await changesSince(epoch)
    expect(since.map(({ cause, detail }) => `${cause}: ${detail}`)).toEqual([`leave: ${id} goes down`])
    // It comes back by itself, with what it has.
    await cluster.byId(id).start()
    await cluster.whole()
  }
  await load.finish()
  expect(load.unknown).toBe(0)
})

/** A config server that does not lead knows of a change a moment later. */
function changesSince(epoch: number): Promise<EpochSummary[]> {
  return until(`epoch after ${epoch}`, async () => {
    const { state } = await cluster.view()
    return state.epoch > epoch && state.history.filter((h) => h.epoch > epoch)
  })
}
