// The findings of `doctor`: each kind of problem is named with its server and its remedy, and agrees with what `status`,
// the dashboard and `restart` report.
import { findingsOf, problemsOf, restartBlockersOf, describeFinding } from '@coppice/monitoring/diagnostics'
import { describeTolerance, toleranceOf } from '@coppice/monitoring/internal/helpers'
import type { InspectedServer, InspectedCluster } from '@coppice/monitoring/diagnostics'
import { DEFAULT_PARAMS, NEWEST_PROTOCOL, NO_STATUS, remarksOf } from '@coppice/protocol'
import type { ConfigState, Liveness, ProcessStatus } from '@coppice/protocol'
import { expect, test } from 'vitest'
import type { Vitals } from '@coppice/protocol/internal/routes'

const GiB = 2 ** 30
const entry = (id: string) => ({ id, storeId: `store-${id}`, address: `${id}:1`, zone: `zone-${id}` })

const STATE: ConfigState = {
  clusterId: 'c',
  group: 'main',
  version: 9,
  epoch: 4,
  members: ['r1', 'r2', 'r3'],
  start: 1,
  checkpointId: 'x',
  reservedEpoch: 4,
  wanted: 3,
  servers: ['r1', 'r2', 'r3', 'r4'].map(entry),
  configServers: ['c1', 'c2', 'c3'].map(entry),
  formerConfigServers: [],
  params: DEFAULT_PARAMS,
  adminResults: [],
  history: [],
}

const ROLES: Readonly<Record<string, ProcessStatus['role']>> = { c1: 'leader', r1: 'primary', r4: 'spare' }

interface Changes {
  readonly status?: Partial<ProcessStatus>
  readonly vitals?: Partial<Vitals>
  readonly more?: Partial<InspectedServer>
}

function server(id: string, { status, vitals, more }: Changes = {}): InspectedServer {
  const isReplica = id.startsWith('r')
  return {
    id,
    kind: isReplica ? 'replica' : 'config',
    address: `${id}:1`,
    zone: null,
    status: {
      ...NO_STATUS,
      note: '',
      id,
      role: ROLES[id] ?? (isReplica ? 'backup' : 'configsvc'),
      epoch: 4,
      freeDiskBytes: 50 * GiB,
      uptimeMs: 3_600_000,
      version: '2.0',
      protocol: NEWEST_PROTOCOL,
      ...status,
    },
    vitals: {
      clusterId: 'c',
      heap: { usedBytes: GiB, limitBytes: 4 * GiB },
      connections: { count: 10, most: 1_000, files: 1_024 },
      links: [],
      ...(isReplica ? { replica: { diskMs: 2, watches: { count: 3, mostOfOne: 2 }, writes: [] } } : {}),
      ...vitals,
    },
    clockAheadMs: 1,
    events: [],
    ...more,
  }
}

/** A healthy cluster, apart from `changes`. */
function cluster(changes: Readonly<Record<string, Changes>> = {}, state: Partial<ConfigState> = {}): InspectedCluster {
  const ids = ['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4']
  return { state: { ...STATE, ...state }, servers: ids.map((id) => server(id, changes[id])) }
}

function dead(name: string, message: string, next?: string): Changes {
  const diagnosis = { name, words: message, ...(next === undefined ? {} : { next }) }
  return { more: { status: undefined, vitals: undefined, clockAheadMs: undefined, diagnosis } }
}

const replica = (vitals: Partial<NonNullable<Vitals['replica']>>): Changes => {
  return { vitals: { replica: { diskMs: 2, watches: { count: 0, mostOfOne: 0 }, writes: [], ...vitals } } }
}

test('a healthy cluster has no finding', () => {
  expect(findingsOf(cluster(), 'server')).toEqual([])
})

test('scheduled backups that go to S3 unencrypted get a hint', () => {
  const backups = { everyMs: 3_600_000, sinceMs: 0, nowMs: 1, failing: false, failures: 0 }
  const looked = cluster({
    r1: { vitals: { backups } },
    r2: { vitals: { backups: { ...backups, isPlaintextInS3: true } } },
  })
  expect(findingsOf(looked, 'server')).toMatchObject([
    { name: 'unencrypted-backups', cause: 'the scheduled backups of r2 go to S3 unencrypted', isHint: true },
  ])
})

test.each(['dev', 'run', 'server'] as const)('a group of one member gets advice when it was started by %s', (by) => {
  const single = cluster(
    { r2: { status: { role: 'spare' } }, r3: { status: { role: 'spare' } } },
    { members: ['r1'], wanted: 1 },
  )
  expect(findingsOf(single, by)).toMatchObject([{ name: 'redundancy', isAdvice: true }])
})

const registered = (id: string, address: string) => {
  return { name: 'serverRegistered', fields: { id, address }, agoMs: 900 } as const
}
const unreached = (id: string) => {
  return { id, address: `${id}:1`, connected: false, failure: { reason: 'no answer', agoMs: 100 } }
}

test.each([
  ['members', 'r2', 'kill -CONT 7', cluster({ r2: dead('paused', 'its process 7 was stopped', 'kill -CONT 7') })],
  ['members', 'r2', 'coppice host remove r2 r3', cluster({ r2: dead('ended', 'x'), r3: dead('ended', 'y') })],
  ['spares', 'r4', 'coppice server replica --id r4', cluster({ r4: dead('ended', 'nothing listens there') })],
  ['config-servers', 'c2', 'coppice server configsvc --id c2', cluster({ c2: dead('ended', 'nothing listens') })],
  ['disk', 'r3', 'Free some space', cluster({ r3: { status: { freeDiskBytes: 1_000 } } })],
  [
    'upgrade',
    'desk/2',
    'coppice restart',
    cluster({
      r1: {
        status: remarksOf([
          { code: 'upgrade-failed', message: 'the upgrade to desk/3 has failed, and the group goes on with desk/2' },
        ]),
      },
    }),
  ],
  ['clock', 'r2', 'timedatectl', cluster({ r2: { more: { clockAheadMs: -3_600_000 } } })],
  ['link', 'r1', 'nc -vz', cluster({ r1: { vitals: { links: [unreached('r3')] } } })],
  ['version', 'c3', 'coppice restart', cluster({ c3: { status: { version: '1.0', protocol: 4 } } })],
  ['lost-data', 'r2', 'coppice reconfigure --to r1,r3', cluster({ r2: { status: { role: 'spare', epoch: 0 } } })],
  [
    'twice',
    'r4',
    '--id NAME',
    cluster({ c1: { more: { events: ['a:1', 'b:1', 'a:1'].map((at) => registered('r4', at)) } } }),
  ],
  [
    'twice',
    'r2',
    '--id NAME',
    cluster({
      c1: { more: { events: [{ name: 'strangerRefused', fields: { id: 'r2', address: 'b:1' }, agoMs: 900 }] } },
    }),
  ],
  [
    'stall',
    'r1',
    'top',
    cluster({ r1: { more: { events: [{ name: 'loopStalled', fields: { sleptMs: 2_000 }, agoMs: 900 }] } } }),
  ],
  [
    'memory',
    'r1',
    '--max-old-space-size=8192',
    cluster({ r1: { vitals: { heap: { usedBytes: 3.9 * GiB, limitBytes: 4 * GiB } } } }),
  ],
  [
    'memory',
    'r2',
    'give r2 more memory',
    cluster({ r2: { status: { memory: { freeBytes: 9 * 2 ** 20, limitBytes: GiB } } } }),
  ],
  ['files', 'r1', 'ulimit -n', cluster({ r1: { vitals: { connections: { count: 95, most: 96, files: 128 } } } })],
  ['watches', 'r2', 'larger heap', cluster({ r2: { vitals: { watchMemory: { usedBytes: GiB, limitBytes: GiB } } } })],
  [
    'limit',
    'main',
    'token ls',
    cluster({
      r1: replica({
        limits: [
          { name: 'tokens', used: 80, limit: 100 },
          { name: 'users', used: 79, limit: 100 },
        ],
      }),
    }),
  ],
  ['renewal-refused', 'r2', '--certificate', cluster({ r2: replica({ refusedRenewal: { from: 'p:1', agoMs: 9 } }) })],
  ['watches', 'r2', 'end each watch', cluster({ r2: replica({ watches: { count: 5_100, mostOfOne: 5_000 } }) })],
  [
    'far-primary',
    'r1',
    'coppice handover r3',
    cluster({
      r1: replica({
        writes: [
          { zone: 'zone-r1', operations: 10 },
          { zone: 'zone-r3', operations: 9_000 },
        ],
      }),
    }),
  ],
  ['note', 'c1', '', cluster({ c1: { status: { note: 'the data of all members is older than the group' } } })],
])('the finding %s of %s says what to do', (name, id, next, looked) => {
  const found = findingsOf(looked, 'server')
  expect(found.map((each) => each.name)).toEqual([name])
  expect(found[0]!.cause).toContain(id)
  expect(found[0]!.next).toContain(next)
})

test('a warning about a limit names the largest holder', () => {
  const holder = { token: 9, name: 'token logs', used: 90 }
  const causeOf = (vitals: Parameters<typeof replica>[0], more = {}) =>
    findingsOf(cluster({ r1: { vitals: { ...replica(vitals).vitals, ...more } } }), 'server').map(({ cause }) => cause)
  expect(causeOf({ limits: [{ name: 'sessions', used: 90, limit: 100, holder }] })).toEqual([
    'token logs has 90 sessions in group main, and its limit is 100',
  ])
  const holders = { watches: holder, connections: holder }
  expect([
    ...causeOf({ limits: [{ name: 'lockWaiters', used: 190, limit: 200, holder }] }),
    ...causeOf({ watches: { count: 5_100, mostOfOne: 5_000 }, holders }),
    ...causeOf({ holders }, { connections: { count: 95, most: 96, files: 128 } }),
  ]).toEqual(Array(3).fill(expect.stringMatching(/; token logs has the most, 90$/)))
})

test('a quota is reported from 80 % on', () => {
  const limits = [79, 80].map((used) => ({ name: 'quota', prefix: `${used}/`, used, limit: 100 }) as const)
  expect(findingsOf(cluster({ r1: replica({ limits }) }), 'server')).toMatchObject([
    { name: 'quota', cause: 'the prefix "80/" in group main uses 80 % of its quota: 80 of 100 bytes' },
  ])
})

test('dead jobs and a backlog without a worker are advice, which names the largest queues', () => {
  const troubledQueues = [1, 2, 3, 4, 5, 6].map((dead) => ({ name: `q${dead}`, dead, unattended: 0, oldestReadyMs: 0 }))
  troubledQueues.push({ name: 'mail\n', dead: 0, unattended: 1, oldestReadyMs: 90_000 })
  const looked = { ...cluster({ r1: replica({ troubledQueues }) }), options: '--data here' }
  expect(findingsOf(looked, 'server')).toMatchObject([
    {
      cause: 'no worker runs for 1 ready job in the queue "mail\\n" of group main',
      effect: 'The oldest job has waited for 90 s',
      next: expect.stringMatching(/: coppice queue ls --data here$/),
      isAdvice: true,
    },
    { cause: 'group main has 21 dead jobs in the queues "q6", "q5", "q4", "q3", "q2" and 1 more', isAdvice: true },
  ])
})

test('a far member is only a hint, and only if distance makes it much slower than the other backup', () => {
  const found = (nearMs: number, farMs: number, diskMs = 2, state: Partial<ConfigState> = {}) => {
    const backupWaits = [
      { id: 'r2', ms: farMs },
      { id: 'r3', ms: nearMs },
    ]
    const all = findingsOf(cluster({ r1: replica({ backupWaits }), r2: replica({ diskMs }) }, state), 'server')
    return all.filter(({ name }) => name === 'far-member')
  }
  expect(found(3, 62)).toMatchObject([
    { isHint: true, isAdvice: true, commands: ['coppice reconfigure --to r1,r3 --standby r2'] },
  ])
  expect(found(1, 8)).toEqual([])
  expect(found(30, 62)).toEqual([])
  expect(found(3, 62, 60)).toEqual([])
  expect(found(3, 62, 2, { servers: STATE.servers.map((each) => ({ ...each, zone: 'east' })) })).toEqual([])
})

test('a refused client gets that finding and no other', () => {
  const found = findingsOf({ state: undefined, refusal: 'this token is over', servers: [] }, 'server')
  expect(found).toHaveLength(1)
  expect(found[0]).toMatchObject({ name: 'token', next: expect.stringContaining('coppice token create') })
})

test('unreachable config servers are reported with their reasons and remedies', () => {
  const servers = ['c1', 'c2'].map((id) => server(id, dead('ended', 'nothing listens there', 'Start it')))
  const [found] = findingsOf({ state: undefined, servers }, 'server')
  expect(found).toMatchObject({ name: 'config-servers', cause: expect.stringMatching(/: nothing listens there$/) })
  expect(found!.next).toBe('Start it')
})

test('a broken link that both ends see is reported once, and an old one not at all', () => {
  const both = { r1: { vitals: { links: [unreached('r3')] } }, r3: { vitals: { links: [unreached('r1')] } } }
  expect(findingsOf(cluster(both), 'server')).toHaveLength(1)
  const old = { ...unreached('r3'), failure: { reason: 'no answer', agoMs: 60_000 } }
  expect(findingsOf(cluster({ r1: { vitals: { links: [old] } } }), 'server')).toEqual([])
})

test('a wrong clock of the inspecting host is not blamed on the servers', () => {
  const ids = ['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4']
  const changes = Object.fromEntries(ids.map((id) => [id, { more: { clockAheadMs: 90_000 } }]))
  expect(findingsOf(cluster(changes), 'server')).toMatchObject([
    { name: 'clock', cause: expect.stringContaining('this host') },
  ])
})

test.each([
  [['r1', 'r2', 'r3'], 'Every write of group main waits for it'],
  [
    ['r1', 'r2'],
    'It is kept out of group main, which has 2 of 3 members and so keeps fewer copies of its data, until it keeps pace again',
  ],
])('a slow server is named once, with its cause, when the members are %s', (members, effect) => {
  const slow = [{ id: 'r3', cause: 'link', why: 'has a slow link' }] as const
  const main = { members, wanted: 3, up: ['r1', 'r2', 'r3', 'r4'], down: [], eligible: [], slow }
  const liveness = { leader: 'c1', configServers: { up: ['c1', 'c2', 'c3'], down: [] }, groups: { main } }
  expect(findingsOf({ ...cluster({}, { members }), liveness }, 'server')).toMatchObject([
    { name: 'slow-link', cause: 'r3 has a slow link', effect, next: expect.stringContaining('network path') },
  ])
})

const refused = (address: string, agoMs: number, group = 'main') => {
  return { name: 'strangerRefused', fields: { group, id: 'r2', address }, agoMs } as const
}

test.each([
  ['has joined as a new member', [refused('r2:1', 9_000), registered('r2', 'r2:1')], {}],
  ['was restarted with its previous directory', [refused('r2:1', 9_000)], { uptimeMs: 5_000 }],
  ['is still refused in another group', [refused('r2:1', 500, 'orders')], {}],
])('a member that lost its data and %s is not reported as two processes', (_, events, status) => {
  expect(findingsOf(cluster({ c1: { more: { events } }, r2: { status } }), 'server')).toEqual([])
})

test('a second process is reported while it is refused, also after the first one has registered or restarted', () => {
  for (const address of ['b:1', 'r2:1']) {
    const events = [refused(address, 30_500), registered('r2', 'r2:1'), refused(address, 500)]
    const found = findingsOf(cluster({ c1: { more: { events } }, r2: { status: { uptimeMs: 5_000 } } }), 'server')
    expect(found).toMatchObject([{ name: 'twice' }])
  }
})

/** The problems according to `doctor`, to `status` and the dashboard, and to `restart`. */
function verdicts(inspected: InspectedCluster) {
  const { state, servers, liveness } = inspected
  const seen = servers.map(({ id, kind, status }) => ({
    id,
    kind,
    role: status?.role ?? 'unreachable',
    epoch: status?.epoch ?? null,
    conditions: status?.conditions,
  }))
  return {
    doctor: findingsOf(inspected, 'server')
      .filter(({ isAdvice }) => isAdvice !== true)
      .map(describeFinding),
    status: problemsOf(state, seen, 'server', { liveness }),
    restart: restartBlockersOf(inspected, 'server'),
  }
}

test('doctor, status and restart agree for every set of servers that are down or cut off from the client', () => {
  const ids = cluster().servers.map(({ id }) => id)
  for (let set = 0; set < 2 ** ids.length; set++) {
    const silent = ids.filter((_, i) => (set >> i) & 1)
    const changes = ids.map((id) => [
      id,
      silent.includes(id) ? { more: { status: undefined } } : { status: { lease: 500 } },
    ])
    for (const down of [silent, [], undefined]) {
      const among = (prefix: string) => {
        const all = ids.filter((id) => id.startsWith(prefix))
        return { up: all.filter((id) => !down?.includes(id)), down: all.filter((id) => down?.includes(id)) }
      }
      const main = { ...among('r'), members: STATE.members, wanted: 3, eligible: down?.includes('r4') ? [] : ['r4'] }
      const liveness = down && { leader: 'c1', configServers: among('c'), groups: { main } }
      const { doctor, status, restart } = verdicts({ ...cluster(Object.fromEntries(changes)), liveness })
      expect(doctor).toEqual(status)
      expect(status).toEqual(expect.arrayContaining(restart))
      expect(status.length > 0).toBe(silent.length > 0)
      // Only a spare may be missing during a restart.
      expect(restart.length > 0).toBe(silent.some((id) => id !== 'r4'))
    }
  }
})

test.each(['poisoned-entry', 'upgrade-failed'])('status reports the condition %s as doctor does', (code) => {
  const conditions = [{ code, message: 'it has failed', index: 7, server: 'r2' }]
  const { doctor, status } = verdicts(cluster({ r1: { status: { note: 'it has failed', conditions } } }))
  expect(doctor).toHaveLength(1)
  expect(status).toEqual(doctor)
})

test.each([
  [['r3'], 'r1 and r2 hold all of it', true],
  [['r2', 'r3'], 'r1 is the only member that holds all of it', undefined],
  [['r1', 'r2', 'r3'], 'No running member holds all of it', undefined],
])('the holders of the history are named, and a restart waits, while %s lack a part', (ids, effect, isAdvice) => {
  const main = { members: ['r1', 'r2', 'r3'], wanted: 3, up: ['r1', 'r2', 'r3', 'r4'], down: [], eligible: ['r4'] }
  const orders = { ...main, missingHistory: ids.map((id) => ({ id, bytes: GiB })) }
  const liveness = { leader: 'c1', configServers: { up: ['c1', 'c2', 'c3'], down: [] }, groups: { main, orders } }
  const inspected = { ...cluster({}), liveness }
  const findings = findingsOf(inspected, 'server')
  expect(findings).toMatchObject([{ name: 'history', groups: ['orders'], effect: expect.stringContaining(effect) }])
  expect(findings[0]!.isAdvice).toBe(isAdvice)
  expect(restartBlockersOf(inspected, 'server')).toEqual(findings.map(describeFinding))
})

test('a member without a lease blocks a restart, unless lease reads are off', () => {
  const blockersWith = (leaseReads: boolean) =>
    restartBlockersOf({ ...cluster(), state: { ...STATE, params: { ...STATE.params, leaseReads } } }, 'server')
  expect(blockersWith(true)).toContain('member r1 holds no lease')
  expect(blockersWith(false)).toEqual([])
})

test('a replica with other code is named, even if it is a spare, and so is the upgrade that waits for a member', () => {
  const has = (version: string, digest: string): Changes => ({
    status: { machine: 'till/1', code: { version, of: 'files', digest } },
  })
  const linesOf = (changes: Record<string, Changes>) =>
    findingsOf(cluster(changes), 'server').map(({ cause, effect }) => `${cause}. ${effect}`)
  const fixed = has('till/1', 'aa')
  expect(linesOf({ r1: fixed, r2: fixed })).toEqual([])
  expect(linesOf({ r1: fixed, r2: fixed, r4: has('till/1', 'bb') })).toEqual([
    expect.stringContaining('different code: till/1 (aa) on r1 and r2; till/1 (bb) on r4. A failover'),
  ])
  expect(linesOf({ r1: fixed, r2: has('till/2', 'cc') })).toEqual([expect.stringContaining('upgrade to till/2 waits')])
})

test('different code is advice until no replica has started for five minutes', () => {
  const has = (digest: string, uptimeMs: number): Changes => ({
    status: { uptimeMs, machine: 'till/1', code: { version: 'till/1', of: 'files', digest } },
  })
  const after = (ms: number) =>
    findingsOf(cluster({ r1: has('aa', 3_600_000), r2: has('bb', ms) }), 'server').map(({ isAdvice }) => isAdvice)
  expect([after(299_000), after(300_000)]).toEqual([[true], [undefined]])
})

const ENDED = dead('ended', 'nothing listens there')
const SILENT = dead('unreachable', 'there is no response', 'Check the host')
const BUSY = dead('stands-still', 'it does not respond in time', 'Check the load')
const DISPLACED = dead('other-server', 'c3 answers there')
const FOLLOWER: Changes = { status: { role: 'configsvc', conditions: [{ code: 'no-leader', message: '' }] } }
const adviceFor = (looked: InspectedCluster): string => findingsOf(looked, 'run').map(describeFinding).join('\n')

test('a recovery is offered when most config servers and a member have ended', () => {
  expect(adviceFor(cluster({ c1: FOLLOWER, c2: ENDED, c3: ENDED, r2: ENDED, r3: ENDED }))).toContain(
    'on the host of r1 and rebuild the cluster there: coppice recover --data DIR',
  )
})

test.each([
  ['hosts that are cut off', { c1: FOLLOWER, c2: SILENT, c3: SILENT, r2: SILENT, r3: SILENT }],
  ['a busy host', { c1: BUSY, c2: BUSY, c3: BUSY, r1: BUSY, r2: BUSY, r3: BUSY }],
  ['one ended and one silent host', { c1: FOLLOWER, c2: ENDED, c3: SILENT, r2: ENDED, r3: SILENT }],
  [
    'firewalls that reject this host, which still has a leader',
    { c1: { status: { role: 'configsvc' as const } }, c2: ENDED, c3: ENDED, r2: ENDED, r3: ENDED },
  ],
  ['outdated addresses', { c1: ENDED, c2: DISPLACED, c3: ENDED, r1: ENDED }],
])('with %s, doctor says that it got no answer, and offers no recovery', (_, changes) => {
  for (const state of [STATE, undefined]) {
    const looked = { ...cluster(changes), state }
    expect(findingsOf(looked, 'run')[0]).toMatchObject({ name: 'no-answer', commands: [] })
    expect(adviceFor(looked)).not.toMatch(/recover|is stopped/)
    expect(restartBlockersOf(looked, 'run')).not.toEqual([])
  }
})

test('the survivor of two silent hosts is told what to do if they have moved, and if they are lost', () => {
  for (const state of [STATE, undefined])
    expect(adviceFor({ ...cluster({ c1: FOLLOWER, c2: SILENT, c3: SILENT, r2: SILENT, r3: SILENT }), state })).toMatch(
      /--peers .* switched off .* rebuild the cluster on one surviving host.*"A lost majority"/,
    )
})

test('no recovery is offered while a group has all its members, and so may serve', () => {
  const advice = adviceFor(cluster({ c1: FOLLOWER, c2: ENDED, c3: ENDED }))
  expect(advice).toContain('the config service is stopped')
  expect(advice).not.toContain('recover')
})

/** The view of a config leader that hears from every server. */
function withLeaderView(looked: InspectedCluster, more: Partial<Liveness> = {}): InspectedCluster {
  const { members, wanted, servers, configServers } = looked.state!
  const [voters, up] = [configServers.map(({ id }) => id), servers.map(({ id }) => id)]
  const eligible = up.filter((id) => !members.includes(id))
  const liveness = {
    leader: 'c1',
    configServers: { up: voters, down: [], count: voters.length },
    places: Object.fromEntries([...configServers, ...servers].map(({ id, address }) => [id, { address }])),
    groups: { main: { members, wanted, minReplicas: Math.floor(wanted / 2) + 1, up, down: [], eligible } },
  }
  return { ...looked, liveness: { ...liveness, ...more } }
}

test('a server that its peers cannot dial is named with the remedy, and this host is not blamed', () => {
  expect(findingsOf(withLeaderView(cluster({ r2: SILENT }), { undialable: ['r2'] }), 'run')).toMatchObject([
    { name: 'undialable', cause: 'other hosts cannot dial r2 at r2:1', next: expect.stringContaining('--bind') },
  ])
})

test('a running server at whose address another one answers is named, and blocks a restart', () => {
  const looked = withLeaderView(cluster({ r2: dead('other-server', 'r1 answers at r2:1') }))
  const cause = 'the registered address of r2 is wrong: r1 answers at r2:1'
  expect(findingsOf(looked, 'server')).toMatchObject([
    { name: 'address', cause, next: expect.stringContaining('--advertise') },
  ])
  expect(restartBlockersOf(looked, 'server')).toEqual([expect.stringContaining(cause)])
})

test('a server that advertises a name and listens on loopback gets advice', () => {
  expect(findingsOf(cluster({ r2: { vitals: { boundAddress: '127.0.1.1:1' } } }), 'run')).toMatchObject([
    { name: 'loopback', cause: expect.stringContaining('127.0.1.1'), isAdvice: true, isHint: true },
  ])
})

test.each([
  ['10.0.0.1', [{ name: 'failure-tolerance', isAdvice: true, isHint: true }]],
  ['127.0.0.1', []],
])('servers that all run on %s survive no failure of a host', (host, findings) => {
  const places = Object.fromEntries(cluster().servers.map(({ id }, i) => [id, { address: `${host}:${i}` }]))
  const looked = withLeaderView(cluster(), { places })
  expect(describeTolerance(toleranceOf(looked.liveness)!)).toBe('0 hosts; limited by servers that share a host')
  expect(findingsOf(looked, 'server')).toMatchObject(findings)
})

function onHosts(hosts: number, more: Pick<ConfigState, 'wanted' | 'size'>, voters = 3): InspectedCluster {
  const at = (letter: string, count: number, port: number) =>
    Array.from({ length: count }, (_, i) => ({ ...entry(`${letter}${i + 1}`), address: `h${i}:${port}` }))
  const [configServers, servers] = [at('c', voters, 7101), at('r', hosts, 7111)]
  const members = servers.slice(0, more.wanted).map(({ id }) => id)
  const state = { ...STATE, ...more, configServers, servers, members }
  return { state, servers: [...configServers, ...servers].map(({ id }) => server(id)) }
}

test.each([
  ['nine members', 9, { wanted: 9 }, ['coppice size 7']],
  ['five members and no size', 5, { wanted: 5 }, ['coppice size 5']],
  ['three members, two spares and no size', 5, { wanted: 3 }, ['coppice size 5']],
  ['five members that were placed in a cluster of size 3', 5, { wanted: 5, size: 3 }, ['coppice size 5']],
  ['three members and two spares in a cluster of size 3', 5, { wanted: 3, size: 3 }, []],
  ['three members and one spare', 4, { wanted: 3 }, []],
] as const)('three voters on hosts with %s get the right advice', (_, hosts, more, commands) => {
  const looked = withLeaderView(onHosts(hosts, more))
  expect(findingsOf(looked, 'run')).toMatchObject(
    commands.map((command) => ({ name: 'failure-tolerance', isAdvice: true, commands: [command] })),
  )
})

test('individual servers on the ports of hosts are not told to grow for their spares', () => {
  const at = (letter: string, count: number, port: number) =>
    Array.from({ length: count }, (_, i) => ({ ...entry(`${letter}${i + 1}`), address: `h${i}:${port}` }))
  const state = { ...STATE, configServers: at('c', 3, 7101), servers: at('r', 5, 7111) }
  const servers = [...state.configServers, ...state.servers].map(({ id }) =>
    server(id, { vitals: { startedBy: 'server' } }),
  )
  expect(findingsOf(withLeaderView({ state, servers }), 'server')).toEqual([])
})

test('spares that could vote are a hint, and members without enough voters are not', () => {
  const hints = [3, 5].map((wanted) => findingsOf(withLeaderView(onHosts(5, { wanted })), 'run')[0]!.isHint)
  expect(hints).toEqual([true, undefined])
})

test('too few voters are reported while the failure tolerance is unknown', () => {
  const looked = onHosts(5, { wanted: 5 })
  const justElected = withLeaderView(looked, { configServers: { up: ['c1', 'c2'], down: [], count: 3 } })
  for (const each of [looked, justElected])
    expect(findingsOf(each, 'run')).toMatchObject([{ commands: ['coppice size 5'] }])
})

test('the size is known when the inspected group does not store it', () => {
  expect(findingsOf(withLeaderView(onHosts(5, { wanted: 3 }), { size: 3 }), 'run')).toEqual([])
})

test('three hosts with the size 1 are told to raise it', () => {
  const findings = findingsOf(withLeaderView(onHosts(3, { wanted: 1, size: 1 }, 1)), 'run')
  expect(findings.map(({ commands }) => commands)).toEqual([['coppice size 3'], ['coppice size 3']])
})
