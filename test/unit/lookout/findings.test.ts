// What a closer look finds: each kind of trouble by its name, with the server and the command, and
// nothing where all is well.
import { findingsOf } from '@coppice/lookout/words'
import type { InspectedServer, InspectedCluster, Vitals } from '@coppice/lookout/words'
import { DEFAULT_PARAMS, NEWEST_PROTOCOL, NO_STATUS, STATE_DIFFERS, UPGRADE_FAILED } from '@coppice/protocol'
import type { ConfigState, ProcessStatus } from '@coppice/protocol'
import { expect, test } from 'vitest'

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

/** A cluster in which these are as they are said to be, and all others are well. */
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

test('allIsWell_nothingIsFound', () => {
  expect(findingsOf(cluster(), 'server')).toEqual([])
})

test.each(['dev', 'run', 'server'] as const)('groupOfOneMember_isAdvice_under %s', (by) => {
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
    'states-differ',
    'r1',
    'coppice replica replace r2 r4',
    cluster({ r1: { status: { note: `${STATE_DIFFERS} that of r2, first by the command draw at index 7` } } }),
  ],
  [
    'upgrade',
    'desk/2',
    'coppice restart',
    cluster({ r1: { status: { note: `${UPGRADE_FAILED} desk/3 has failed, and the group goes on with desk/2` } } }),
  ],
  ['slow-disk', 'r3', 'coppice replica replace r3 r4', cluster({ r3: replica({ diskMs: 90 }) })],
  ['clock', 'r2', 'timedatectl', cluster({ r2: { more: { clockAheadMs: -3_600_000 } } })],
  ['link', 'r1', 'nc -vz', cluster({ r1: { vitals: { links: [unreached('r3')] } } })],
  ['version', 'c3', 'coppice restart', cluster({ c3: { status: { version: '1.0', protocol: 4 } } })],
  ['address', 'r2', '--advertise', cluster({ r2: { status: { id: 'r1' } } })],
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
])('%s_of_%s_withWhatToDo', (name, id, next, looked) => {
  const found = findingsOf(looked, 'server')
  expect(found.map((each) => each.name)).toEqual([name])
  expect(found[0]!.cause).toContain(id)
  expect(found[0]!.next).toContain(next)
})

test('notAdmitted_nothingElseIsGuessed', () => {
  const found = findingsOf({ state: undefined, refusal: 'this token is over', servers: [] }, 'server')
  expect(found).toHaveLength(1)
  expect(found[0]).toMatchObject({ name: 'token', next: expect.stringContaining('coppice token create') })
})

test('noConfigServer_theirReasonsAndCures', () => {
  const servers = ['c1', 'c2'].map((id) => server(id, dead('ended', 'nothing listens there', 'Start it')))
  const [found] = findingsOf({ state: undefined, servers }, 'server')
  expect(found).toMatchObject({ name: 'config-servers', cause: expect.stringMatching(/: nothing listens there$/) })
  expect(found!.next).toBe('Start it')
})

test('aCutThatBothEndsSee_isToldOnce_andAnOldOneNotAtAll', () => {
  const both = { r1: { vitals: { links: [unreached('r3')] } }, r3: { vitals: { links: [unreached('r1')] } } }
  expect(findingsOf(cluster(both), 'server')).toHaveLength(1)
  const old = { ...unreached('r3'), failure: { reason: 'no answer', agoMs: 60_000 } }
  expect(findingsOf(cluster({ r1: { vitals: { links: [old] } } }), 'server')).toEqual([])
})

test('clockOfWhoeverLooks_isNamed_notThoseOfTheServers', () => {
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
