// The lag rule and the overload rule, case by case (PROTOCOL 2.8, S1 and S4).
import { NEW_GROUP_PARAMS, Stalls } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { describeLag, lags } from '../../../../packages/configsvc/src/core/liveness/lag.ts'
import { OwnHealth } from '../../../../packages/configsvc/src/core/liveness/own-health.ts'

interface Replica {
  /** How long the primary typically waits for it, or null if that is not measured. */
  ms?: number | null
  lowMs?: number
  highMs?: number
  /** How long the backups wait for its answers to their probes. */
  probeMs?: number
  diskMs?: number
  stallMs?: number
  machineMs?: number
  load?: string[]
  zone?: string
  isOnProbation?: boolean
}

/** Returns the lagging replicas with their causes. The first replica is the primary, r1. */
function lagging(replicas: Replica[], slowMs = 50): string {
  const servers = replicas.map((each, i) => ({ id: `r${i + 1}`, ms: 1, diskMs: 1, stallMs: 0, load: [], ...each }))
  const members = servers.flatMap(({ id, isOnProbation }) => (isOnProbation ? [] : id))
  const chosen = { servers, members, wanted: servers.length, params: NEW_GROUP_PARAMS, timeouts: { slowMs } }
  const replica = (id: string) => servers.find((each) => each.id === id)!
  const freshReport = (_now: number, id: string) => {
    const trips = id === 'r1' ? servers : servers.map((each) => ({ id: each.id, ms: each.probeMs ?? null }))
    const { diskMs, stallMs, load } = replica(id)
    const roundTrips = trips.filter((trip) => trip.id !== id && trip.ms !== null)
    return { diskMs, timing: { stallMs, load, roundTrips, syncMs: 0 } }
  }
  const e = { judge: { now: 0, chosen }, freshReport, machineMs: (id: string) => replica(id).machineMs ?? 0 } as never
  return servers.flatMap(({ id }) => (lags(e, id) ? `${id} ${describeLag(e, id).cause}` : [])).join(', ')
}

const slow = { ms: 200 }
const far = { ...slow, zone: 'west' }
const idle = { ms: null }
const behindPrimary = { ms: 200, probeMs: 1 }

test.each<[string, Replica[], string]>([
  ['nobody lags in a healthy group', [{}, {}, {}], ''],
  ['a delay below the limit is no lag', [{}, {}, { ms: 49 }], ''],
  ['a delay at the limit is lag', [{}, {}, { ms: 50 }], 'r3 link'],
  ['less than three times the delay of the quorum is no lag', [{}, { ms: 40 }, { ms: 119 }], ''],
  ['three times the delay of the quorum is lag', [{}, { ms: 40 }, { ms: 120 }], 'r3 link'],
  ['a quorum that is often as slow is no standard', [{}, { highMs: 200 }, slow], ''],
  ['a quorum that is not measured is no standard', [{}, idle, slow], ''],
  ['two of five lag together', [{}, {}, {}, slow, slow], 'r4 link, r5 link'],
  ['a slow majority does not lag', [{}, {}, slow, slow, slow], ''],
  ['neither of two members is blamed for the link between them', [{}, slow], ''],
  ['one of two members is blamed for its own disk', [{}, { ...slow, diskMs: 190 }], 'r2 disk'],
  ['a server on probation is judged like a backup', [{}, {}, { ...slow, isOnProbation: true }], 'r3 link'],
  ['a slow disk is named', [{}, {}, { ...slow, diskMs: 190 }], 'r3 disk'],
  ['stalls are named', [{}, {}, { ...slow, stallMs: 190, diskMs: 190 }], 'r3 cpu'],
  ['stalls that all share are not named', [{ stallMs: 40 }, { stallMs: 40 }, { ...slow, stallMs: 45 }], 'r3 link'],
  ['a slow disk lags without writes', [{}, idle, { ...idle, diskMs: 90 }], 'r3 disk'],
  ['stalls that all share cancel out', [{ stallMs: 80 }, { stallMs: 80 }, { ...slow, stallMs: 90 }], ''],
  ['a primary with a slow disk lags', [{ diskMs: 90 }, {}, {}], 'r1 disk'],
  ['a primary lags if the backups reach each other faster', [{}, behindPrimary, behindPrimary], 'r1 link'],
  ['a primary does not lag before the backups have probed each other', [{}, slow, slow], ''],
  ['a primary does not lag if one backup answers promptly', [{}, { probeMs: 1 }, behindPrimary], 'r3 link'],
  ['nobody lags if all links are slow', [{}, { ...slow, probeMs: 200 }, { ...slow, probeMs: 200 }], ''],
  ['the own work of a replica is deducted', [{}, {}, { ...slow, stallMs: 100, load: ['cpu'] }], ''],
  ['own work does not explain a slow link', [{}, {}, { ...slow, stallMs: 2, load: ['cpu'] }], 'r3 link'],
  ['user code is deducted', [{}, {}, { ...slow, machineMs: 100 }], ''],
  ['short calls of user code do not explain a slow link', [{}, {}, { ...slow, machineMs: 10 }], 'r3 link'],
  ['a snapshot may slow a disk', [{}, {}, { diskMs: 249, load: ['disk'] }], ''],
  ['a snapshot explains at most five times the limit', [{}, {}, { diskMs: 250, load: ['disk'] }], 'r3 disk'],
  ['a member that is alone in its zone may be far away', [{}, {}, { ...slow, zone: 'west' }], ''],
  ['a distance explains at most five times the limit', [{}, {}, { ms: 250, zone: 'west' }], 'r3 link'],
  ['a distance does not explain lost packets', [{}, {}, { ...slow, lowMs: 2, zone: 'west' }], 'r3 link'],
  ['a distance does not explain a slow disk', [{}, {}, { ...slow, diskMs: 190, zone: 'west' }], 'r3 disk'],
  ['a prompt member shows that its zone is near', [{}, { zone: 'west' }, far], 'r3 link'],
  ['two of five members may share a distant zone', [{}, {}, {}, far, far], ''],
  ['a member stays far away while the other in its zone is not measured', [{}, {}, {}, { ...far, ...idle }, far], ''],
  ['lost packets are noticed in a shared distant zone', [{}, {}, {}, { ...far, ms: 900 }, far], 'r4 link'],
  ['the zone of the primary is not distant', [{ zone: 'west' }, {}, far], 'r3 link'],
  [
    'a primary is not distant from its own zone',
    [{ zone: 'west' }, behindPrimary, { ...behindPrimary, zone: 'west' }],
    'r1 link',
  ],
])('%s', (_title, replicas, expected) => {
  expect(lagging(replicas)).toBe(expected)
})

test('nobody lags while the rule is off', () => {
  expect(lagging([{}, {}, slow], 0)).toBe('')
})

test.each<[string, Record<number, number>, number, boolean]>([
  ['one stall is no overload, however long it is', { 5_000: 3_000 }, 5_000, false],
  ['a stall that two timers notice is one stall', { 1_000: 220, 1_010: 150 }, 1_100, false],
  ['short stalls are no overload', { 1_000: 79, 1_100: 79, 1_200: 79 }, 1_200, false],
  ['stalls that are far apart are no overload', { 1_000: 220, 3_300: 220 }, 3_300, false],
  ['two stalls within two seconds are an overload', { 1_000: 80, 3_000: 80 }, 8_999, true],
  ['an overload ends after six seconds', { 1_000: 80, 3_000: 80 }, 9_000, false],
])('%s', (_title, msByEnd, now, expected) => {
  const stalls = new Stalls()
  for (const [end, ms] of Object.entries(msByEnd)) stalls.add(Number(end), ms)
  expect(stalls.isOverloaded(now)).toBe(expected)
})

test.each([
  [0, 1_000],
  [900, 800],
  [1_000, 700],
])('after a pause from 700 to 1,000 ms, a wait that began at %i ms times out after %i ms', (since, expected) => {
  const health = new OwnHealth()
  health.onPause(1_000, 300)
  health.onPause(1_000, 250)
  expect(health.timeoutMs(700, since, false)).toBe(expected)
})
