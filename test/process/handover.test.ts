// Planned changes that nobody notices: a hundred hand-overs in a row under load, and members that
// are told to end (SIGTERM). No call fails, every step is done exactly once, nothing is shipped,
// and no member has to be missed.
import { randomBytes } from 'node:crypto'
import type { EpochSummary } from '@coppice/protocol'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from './support/cluster.js'
import { runCommand } from './support/command.js'
import { Load } from './support/load.js'
import { median, until } from './support/wait.js'

const HANDOVERS = 100
/** Half the time for which the config leader waits for a drain. */
const STALL_MS = 250

let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 3 })
})
afterAll(() => cluster?.stop())

test('handover_hundredTimesUnderLoad_noCallFails_nothingIsShipped', async () => {
  const load = new Load(await cluster.connect(), 'handed', 64)
  await load.moreWrites()
  const pauses: number[] = []
  await cluster.whole()
  let { state } = await cluster.view()
  while (pauses.length < HANDOVERS) {
    const stallsBefore = stalls()
    load.writeGap.take()
    // The last member goes to the front, so each member is the primary in turn.
    const result = await cluster.admin.handover(state.members.at(-1)!, randomBytes(16).toString('hex'))
    await load.moreWrites(100)
    const gap = load.writeGap.take()
    await cluster.whole()
    state = (await cluster.view()).state
    // A server that stalls may miss the drain or be replaced. Such a hand-over is not one of the hundred.
    if (stalls() > stallsBefore) continue
    expect(result.ok, result.message).toBe(true)
    expect(state.epoch).toBe(result.epoch)
    const { catchUp } = state.history.find(({ epoch }) => epoch === result.epoch)!
    expect(catchUp.map(({ how }) => how)).toEqual(['none', 'none', 'none'])
    pauses.push(gap)
  }
  const byLeader = state.history.flatMap(({ cause, writePauseMs }) =>
    cause === 'operator' ? (writePauseMs ?? []) : [],
  )
  await load.finish()
  expect(load.unknown).toBe(0)
  process.stdout.write(
    `  ${HANDOVERS} hand-overs: longest gap between two writes ${median(pauses)} ms in the median, ${Math.max(...pauses)} ms at the worst; ` +
      `by the leader's clock ${median(byLeader)} ms and ${Math.round(Math.max(...byLeader))} ms\n`,
  )
})

test('handoverCommand_makesThatMemberPrimary', async () => {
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

test('affinityCommand_isKept_andShown', async () => {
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

test('sigterm_ofEachMemberInTurn_underLoad_noneHasToBeMissed', async () => {
  const load = new Load(await cluster.connect(), 'ended', 64)
  for (const which of ['primary', 'backup'] as const) {
    await load.moreWrites()
    await cluster.whole()
    const { epoch, members } = (await cluster.view()).state
    const id = which === 'primary' ? members[0]! : members[1]!
    load.writeGap.take()
    const { code } = await cluster.byId(id).stop()
    await load.moreWrites()
    const gap = load.writeGap.take()
    expect(code).toBe(0)
    const since = await changesSince(epoch)
    expect(since.map(({ cause, detail }) => `${cause}: ${detail}`)).toEqual([`leave: ${id} goes down`])
    process.stdout.write(`  SIGTERM of a ${which}: longest gap between two writes ${gap} ms\n`)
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

/** The number of long stalls of their event loops that the servers have logged. */
function stalls(): number {
  return cluster.processes
    .flatMap(({ events }) => events)
    .filter(({ event, sleptMs }) => event === 'loopStalled' && Number(sleptMs) >= STALL_MS).length
}
