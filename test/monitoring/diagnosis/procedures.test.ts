// What `doctor` and `size` say about the states that procedures leave behind: sizes, zones and stored trust.
import { DEFAULT_PARAMS, type ConfigState, type Liveness } from '@coppice/protocol'
import type { TrustSource } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import { moveNotices } from '../../../packages/cli/src/change/resize.ts'
import { Reachability } from '../../../packages/configsvc/src/core/liveness/reachability.ts'
import { singleCopyFindings } from '../../../packages/monitoring/src/diagnosis/availability/members.ts'
import { preferenceFindings } from '../../../packages/monitoring/src/diagnosis/availability/placement.ts'
import { toleranceFindings } from '../../../packages/monitoring/src/diagnosis/availability/tolerance.ts'
import { securityFindings } from '../../../packages/monitoring/src/diagnosis/security/index.ts'
import { assess, assessInspected } from '../../../packages/monitoring/src/diagnosis/view/assessment.ts'

/** One host for each letter of `zones`. The first hosts vote. */
function hostsIn(zones: string, voters = 3, changes: Partial<ConfigState> = {}) {
  const servers = [...zones].map((zone, i) => ({ id: `r${i + 1}`, storeId: 's', address: `h${i + 1}:7111`, zone }))
  const configServers = servers
    .slice(0, voters)
    .map((_, i) => ({ id: `c${i + 1}`, storeId: 's', address: `h${i + 1}:7101` }))
  const up = servers.map(({ id }) => id)
  const state: ConfigState = {
    ...{ clusterId: 'c', group: 'main', version: 1, epoch: 1, start: 1, checkpointId: 'x', reservedEpoch: 1 },
    ...{ servers, configServers, formerConfigServers: [], params: DEFAULT_PARAMS, adminResults: [], history: [] },
    ...{ members: up.slice(0, 3), wanted: 3, size: 3, followsSize: true },
    ...changes,
  }
  const { members, wanted, followsSize, preferred, standbys, nonVoting } = state
  const eligible = up.filter((id) => !members.includes(id))
  const liveness: Liveness = {
    leader: 'c1',
    configServers: { up: configServers.map(({ id }) => id), down: [], count: voters },
    places: Object.fromEntries([...configServers, ...servers].map((server) => [server.id, server])),
    groups: {
      main: {
        members,
        wanted,
        minReplicas: 2,
        up,
        down: [],
        eligible,
        ...(followsSize && { followsSize }),
        ...(preferred && { preferred }),
        ...(standbys && { namedStandbys: standbys }),
        ...(nonVoting && { nonVoting }),
      },
    },
  }
  return { state, liveness, servers: configServers.map((each) => ({ ...each, kind: 'config' as const, zone: null })) }
}

const findingsOf = (looked: ReturnType<typeof hostsIn>) => toleranceFindings(assessInspected(looked, 'run'), looked)
const ELSEWHERE = { members: ['r1', 'r2', 'r4'] }

test.each<[string, string, Partial<ConfigState>, string[]]>([
  ['aabbc', 'five hosts', {}, ['size 5', 'size 3']],
  ['aabc', 'four hosts', {}, ['configsvc remove c2']],
  ['abca', 'a spare that stands in', ELSEWHERE, ['size 3']],
  ['abca', 'a placed group', { ...ELSEWHERE, followsSize: undefined }, ['replica replace r4 r3']],
])('the advice for the zones %s with %s has commands that hosts accept', (zones, _, changes, commands) => {
  expect(findingsOf(hostsIn(zones, 3, changes))).toMatchObject([
    { commands: commands.map((each) => `coppice ${each}`) },
  ])
})

test('spare hosts in the wrong zones must be stopped before a vote is freed', () => {
  expect(findingsOf(hostsIn('aabbca'))).toMatchObject([
    { commands: [], next: expect.stringMatching(/^Stop the hosts of r4 and r6 .*configsvc remove c2/) },
  ])
})

test('an interrupted change of the size is a finding', () => {
  for (const looked of [hostsIn('aaaaa', 5), hostsIn('aaaaa', 4), hostsIn('aaa', 3, { size: undefined })])
    expect(findingsOf(looked)).toMatchObject([{ name: 'size', commands: ['coppice size 3'] }])
  expect(findingsOf(hostsIn('aaaaa'))).toEqual([])
})

test('an interrupted demotion is completed without a change of the size', () => {
  expect(findingsOf(hostsIn('aaaa', 4, { demoted: ['r2'], nonVoting: ['r2'] }))).toMatchObject([
    { name: 'size', commands: ['coppice host demote c2'] },
  ])
})

test.each<[string, string, number, 'run' | 'server', string[]]>([
  ['a vote is vacant', 'aa', 2, 'run', ['coppice invite']],
  ['there is a spare', 'aaa', 3, 'server', ['coppice reconfigure --to r1,r3 --standby r2']],
  ['there is none', 'aa', 2, 'server', []],
])('the advice for the place of a removed member keeps the standby if %s', (_, zones, voters, by, commands) => {
  const layout = { members: ['r1', 'r2'], wanted: 2, followsSize: undefined, preferred: ['r1'], standbys: ['r2'] }
  const looked = hostsIn(zones, voters, layout)
  expect(preferenceFindings(looked.liveness, assessInspected(looked, by).context)).toMatchObject([{ commands }])
})

test.each<[number, string]>([
  [100, 'r1 is the only member'],
  [100_000, 'r1 holds the only copy of the data'],
])('beside standbys that lag by %i ms, %s', (standbyLagMs, cause) => {
  const { state, liveness } = hostsIn('aaa', 3, { members: ['r1'], wanted: 1, standbys: ['r2', 'r3'] })
  const seen = state.servers.map(({ id }) => ({ id, kind: 'replica' as const, role: 'up' as const, standbyLagMs }))
  const voters = state.configServers.map(({ id }) => ({ id, kind: 'config' as const, role: 'up' as const }))
  const { groups, context } = assess(state, [...voters, ...seen], [], 'run', { liveness })
  expect(singleCopyFindings(groups[0]!, context)).toMatchObject([{ cause, commands: ['coppice invite'] }])
})

test('hosts that have twice failed to dial each other are named', () => {
  const looked = hostsIn('aaa')
  const reachability = new Reachability({ isUp: () => true, witnessesOf: () => [] })
  const afterRound = () => {
    reachability.onDialFailures(0, 'r2', ['c3', 'r3'])
    reachability.onDialFailures(0, 'r3', ['c2', 'r2'])
    const failedDials = Object.fromEntries(reachability.failedDials(1, Object.keys(looked.liveness.places!)))
    return findingsOf({ ...looked, liveness: { ...looked.liveness, failedDials } })
  }
  expect(afterRound()).toEqual([])
  expect(afterRound().map(({ cause, isHint }) => [cause, isHint])).toEqual([
    ['some hosts cannot reach each other: h2 and h3', undefined],
  ])
})

test.each<[string, Partial<TrustSource>, string[]]>([
  ['a present host names is not', { replicas: ['r2', 'r9'] }, []],
  ['a command has added is not', { isAdded: true }, []],
  ['only a former host names is', { replicas: ['r9'] }, ['--remove sha256:1']],
  ['only a backup names is', {}, ['--remove sha256:1']],
  ['requires certificates because of a former host is', { ca: null, replicas: ['r9'] }, ['--no-require']],
])('trust that %s reported', (_, source, flags) => {
  const looked = hostsIn('aaa')
  const trustSources = [
    { ca: { subject: 'CN=team', fingerprint: 'sha256:1' }, isAdded: false, replicas: [], ...source },
  ]
  const findings = securityFindings({
    ...looked,
    servers: [{ ...looked.servers[0]!, trustSources }],
    options: '--data d',
  })
  expect(findings).toMatchObject(
    flags.map((flag) => ({ next: expect.stringContaining(`"coppice certs client-ca ${flag} --data d"`) })),
  )
})

test('the first size names the placed groups that it will move', () => {
  const main = hostsIn('aaaaa', 3, { size: undefined, followsSize: undefined }).state
  const groups = [main, ...['orders', 'unasked'].map((group) => ({ ...main, ...ELSEWHERE, group }))]
  expect(moveNotices({ main, groups }, ['orders', 'main'], 3, true)).toEqual([
    expect.stringMatching(
      /^group orders .* moves from r1, r2, r4 .*: coppice reconfigure --to r1,r2,r4 --group orders$/,
    ),
  ])
})
