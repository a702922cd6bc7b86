// What `coppice status` says when servers are missing.
import { problemsOf, type ServerSummary } from '@coppice/monitoring/diagnostics'
import { DEFAULT_PARAMS, remarksOf } from '@coppice/protocol'
import type { ConfigState, Liveness } from '@coppice/protocol'
import { expect, test } from 'vitest'

const server = (id: string) => ({ id, storeId: `store-${id}`, address: `${id}:1` })

function state(more: Partial<ConfigState> = {}): ConfigState {
  return {
    clusterId: 'c',
    group: 'main',
    version: 9,
    epoch: 4,
    members: ['r1', 'r2', 'r3'],
    start: 1,
    checkpointId: 'x',
    reservedEpoch: 4,
    wanted: 3,
    servers: ['r1', 'r2', 'r3', 'r4'].map(server),
    configServers: ['c1', 'c2', 'c3'].map(server),
    formerConfigServers: [],
    params: DEFAULT_PARAMS,
    adminResults: [],
    history: [],
    ...more,
  }
}

/** Everybody but these answers; the first config server that does leads. */
function without(...gone: string[]): ServerSummary[] {
  const configs = ['c1', 'c2', 'c3'].filter((id) => !gone.includes(id))
  const leader = configs.length >= 2 ? configs[0] : undefined
  return ['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4'].map((id) => {
    const kind = id.startsWith('c') ? 'config' : 'replica'
    return { id, kind, role: gone.includes(id) ? 'unreachable' : id === leader ? 'leader' : 'some' }
  })
}

test('no problem is reported when all servers answer', () => {
  expect(problemsOf(state(), without(), 'server')).toEqual([])
})

test('the loss of two replicas of three is reported', () => {
  expect(problemsOf(state(), without('r2', 'r3', 'r4'), 'server', { options: '--config c:1' })).toEqual([
    'group main is stopped: 1 of 3 members is up (r1), and 2 are needed. Missing: r2, r3. ' +
      'It accepts no writes. ' +
      'Start at least 1 of them again: coppice server replica --id ID …, with its previous data directory. ' +
      'If they are lost for good, remove them: "coppice host remove r2 r3 --config c:1".',
  ])
  expect(problemsOf(state(), without('r2', 'r3'), 'server')[0]).toContain('resumes automatically when r4 has copied')
})

test('no impossible command is suggested when all replicas are dead', () => {
  const [output] = problemsOf(state(), without('r1', 'r2', 'r3', 'r4'), 'server')
  expect(output).toContain('none of 3 members are up, and 2 are needed')
  expect(output).not.toMatch(/reconfigure|host remove/)
})

test('one dead replica of three is replaced automatically', () => {
  expect(problemsOf(state(), without('r2'), 'dev')).toEqual([
    'r2 does not answer. Group main fails over automatically to r1 and r3, and r4 can become a member. A killed server is restarted automatically, unless it is kept down. To resume it: "coppice chaos resume r2".',
  ])
})

test('the loss of one config server of three is reported', () => {
  expect(problemsOf(state(), without('c1'), 'server')).toEqual([
    'c1 does not answer. 2 of 3 config servers are up (c2, c3), which is a quorum, but one more failure stops the config service. ' +
      'Start it again: coppice server configsvc --id c1 …, with its previous data directory. ' +
      'If it is lost for good, remove it: "coppice host remove c1".',
  ])
})

test('the loss of two config servers of three is reported', () => {
  const output = problemsOf(state(), without('c1', 'c3'), 'server')
  expect(output).toHaveLength(1)
  expect(output[0]).toContain(
    'the config service is stopped: 1 of 3 config servers is up (c2), and a quorum is 2. Missing: c1, c3.',
  )
  expect(output[0]).toContain('Group main can serve only as long as no member fails')
})

test.each([[['r2']], [['r2', 'r3']]])(
  'without a quorum and with %j dead, the cluster is reported as stopped with advice that works',
  (dead) => {
    const output = problemsOf(state(), without('c2', 'c3', ...dead), 'run').join('\n')
    expect(output).toContain('group main is stopped')
    expect(output).toContain('follow the runbook "A lost majority"')
    // Only doctor finds out why a server is silent, and may therefore offer a recovery.
    expect(output).not.toMatch(/can serve|automatically|reconfigure|host remove|recover/)
  },
)

test('a group is reported if it lacks members and no spare answers', () => {
  const two = state({ members: ['r1', 'r2'], servers: ['r1', 'r2', 'r3'].map(server) })
  expect(problemsOf(two, without('r3', 'r4'), 'dev')).toEqual([
    'r3 does not answer. Group main has 2 of 3 members and stops accepting writes if one more fails. A killed server is restarted automatically, unless it is kept down. To resume it: "coppice chaos resume r3".',
  ])
})

test('a group that lacks members is reported even if it has a spare', () => {
  expect(problemsOf(state({ members: ['r1', 'r2'] }), without('r3'), 'dev')).toEqual([
    expect.stringMatching(/^group main has 2 of 3 members\. .* until r4 has copied the state/),
  ])
})

test('an election is reported when there is no leader', () => {
  const leaderless = without().map((each) => ({ ...each, role: 'configsvc' }))
  expect(problemsOf(state(), leaderless, 'server')).toEqual([
    'the config service has no leader: an election is in progress. Check again in a few seconds.',
  ])
})

test.each([state(), undefined])('a split history is reported, and no member is said to have all writes', (known) => {
  const conditions = [{ code: 'split-history', message: 'c2 holds another history of the cluster than c3' }]
  const seen = without('c1', 'r1').map((each) => (each.id === 'c2' ? { ...each, role: 'configsvc', conditions } : each))
  const output = problemsOf(known, seen, 'run')
  expect(output).toEqual([
    expect.stringContaining('no leader, because c2 holds another history of the cluster than c3'),
  ])
  expect(output[0]).toContain('may have acknowledged writes that the other lacks')
  expect(output[0]).toContain('on the host of c1')
})

test('the advice for a server of coppice run is to start it on its host', () => {
  expect(problemsOf(state(), without('c1'), 'run')[0]).toContain(
    'coppice run --data DIR (or its service), on the host of c1',
  )
})

test('a dead spare is reported although the group has all its members', () => {
  expect(problemsOf(state(), without('r4'), 'dev')).toEqual([
    'r4 does not answer. Group main has all of its 3 members, but no spare can replace one that fails. A killed server is restarted automatically, unless it is kept down. To resume it: "coppice chaos resume r4".',
  ])
})

test('nothing is claimed about the cluster when no config server answers', () => {
  expect(problemsOf(undefined, without('c1', 'c2', 'c3'), 'server')[0]).toContain(
    'Either this host is cut off from them, or they are down',
  )
})

/** The config leader's view, in which these replicas are down. `orders` has r3 as its primary and no spare. */
function leaderView(...down: string[]): { liveness: Liveness } {
  const group = (members: string[], spares: string[]) => {
    const up = [...members, ...spares].filter((id) => !down.includes(id))
    return { members, wanted: 3, up, down, eligible: spares.filter((id) => up.includes(id)) }
  }
  const groups = { main: group(['r1', 'r2', 'r3'], ['r4']), orders: group(['r3', 'r2', 'r1'], []) }
  return { liveness: { leader: 'c1', configServers: { up: ['c1', 'c2', 'c3'], down: [] }, groups } }
}

test('a dead replica is reported once, with its effect on each group', () => {
  expect(problemsOf(state(), without('r2'), 'dev', leaderView('r2'))).toEqual([
    expect.stringMatching(
      /^r2 does not answer\. Group main .* r4 can become a member\. Group orders .* no spare is available\./,
    ),
  ])
})

test('a spare that is cut off or full is not offered as a replacement', () => {
  const full = without('r2').map((each) => (each.id === 'r4' ? { ...each, freeDiskBytes: 1 } : each))
  for (const output of [
    problemsOf(state(), full, 'dev'),
    problemsOf(state(), without('r2'), 'dev', leaderView('r2', 'r4')),
  ])
    expect(output[0]).toContain('Group main fails over automatically to r1 and r3, and no spare is available')
})

test('no failover is promised when only this client is cut off', () => {
  expect(problemsOf(state(), without('c1', 'c2', 'r3'), 'server', leaderView())).toEqual([
    'this host cannot reach c1, c2 and r3, although the config leader hears from them. ' +
      'No failover will happen, and clients on this host cannot write to group orders. ' +
      'Check the network and firewalls between this host and c1, c2 and r3.',
  ])
})

/** They answer, but their data directories were lost. */
function emptied(seen: ServerSummary[], ...ids: string[]): ServerSummary[] {
  return seen.map((each) => {
    if (!ids.includes(each.id)) return each
    if (each.kind === 'replica') return { ...each, role: 'spare', epoch: 0 }
    return { ...each, role: 'configsvc', ...remarksOf([{ code: 'unknown-store', message: `${each.id} has no vote` }]) }
  })
}

test('a config server without its data is named and counts as failed', () => {
  const lost = expect.stringMatching(/^c3 is a config server, but .* coppice configsvc replace c3 --with/)
  expect(problemsOf(state(), emptied(without(), 'c3'), 'server')).toEqual([lost])
  expect(problemsOf(state(), emptied(without('c2'), 'c3'), 'server')).toEqual([
    expect.stringMatching(
      /^the config service is stopped: 1 of 3 config servers is up with its data \(c1\), and a quorum is 2\. Missing: c2, c3\..* --id c2 /,
    ),
    expect.stringMatching(/^c3 is a config server, but (?!.*configsvc replace)/),
  ])
})

test('a member without its data is named and counts as failed', () => {
  const lost = expect.stringMatching(
    /^r3 is a member of group main, but its data directory is empty.* reconfigure --to r1,r2"/,
  )
  expect(problemsOf(state(), emptied(without(), 'r3'), 'server')).toEqual([lost])
  expect(problemsOf(state(), emptied(without('r2'), 'r3'), 'server')).toEqual([
    expect.stringMatching(/^group main is stopped: 1 of 3 members is up with its data \(r1\)/),
    expect.stringMatching(/^r3 is a member .* makes the group smaller by r2, .* reconfigure --to r1"/),
  ])
})

test('no message claims that the data is safe when all members have lost it', () => {
  const output = problemsOf(state(), emptied(without(), 'r1', 'r2', 'r3'), 'server').join('\n')
  expect(output).toContain('none of 3 members are up with their data')
  expect(output).toContain('coppice restore')
  expect(output).not.toMatch(/holds all acknowledged|reconfigure/)
})

test('a group is called unknown only if the config leader has said so, and not after a timeout', () => {
  const seen = [{ id: 'c1', kind: 'config', role: 'leader' }] as const
  expect(problemsOf(undefined, seen, 'server')[0]).toContain('returned the state of this group in time')
  expect(problemsOf(undefined, seen, 'server', { isGroupUnknown: true })[0]).toContain('do not know this group')
})

test.each([
  [['not-formed'], 'forming a new cluster needs all config servers. Missing: c2'],
  [['no-leader'], 'it lacks a quorum. Missing: c2'],
  [[], 'the config leader does not answer. Missing: c2'],
] as const)('without a state, a config server with the conditions %j means: %s', (codes, cause) => {
  const conditions = codes.map((code) => ({ code, message: code }))
  const seen = [
    { id: 'c1', kind: 'config', role: 'configsvc', conditions },
    { id: 'c2', kind: 'config', role: 'unreachable' },
  ] as const
  expect(problemsOf(undefined, seen, 'server')).toEqual([expect.stringContaining(cause)])
})

test.each([[['r2', 'r3']], [[]]])(
  'the config leader gives the reason for a stopped group, without %j',
  (down: string[]) => {
    const { members, servers } = state()
    const up = servers.map(({ id }) => id).filter((id) => !down.includes(id))
    const waiting = { reason: 'r4 refused to enter the new epoch', isStopped: true }
    const liveness: Liveness = {
      leader: 'c1',
      configServers: { up: ['c1', 'c2', 'c3'], down: [] },
      groups: { main: { members, wanted: 3, up, down, eligible: ['r4'], waiting } },
    }
    const [problem] = problemsOf(state(), without(...down), 'server', { liveness })
    expect(problem).toMatch(/^group main is stopped.* The config leader reports: r4 refused to enter the new epoch/)
    expect(problem).not.toContain('automatically')
  },
)
