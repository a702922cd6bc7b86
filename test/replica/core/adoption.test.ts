// Which groups the replica r2 adopts from its peers, and whether it must look again soon.
import { Adoption } from '@coppice/replica'
import { expect, test } from 'vitest'
import { failing, playScript } from '../../protocol/support/scripts.ts'

const view = (up: string[], down: string[] = [], members = up) => ({ up, down, members, wanted: 2, eligible: [] })
const MAIN = view(['r1', 'r2', 'r3'])
const ORDERS = { group: 'orders', wanted: 2 }
const BROKEN = { group: 'orders', problem: 'no machine' }
const seeing = (groups: object) => () => ({ groups: { main: MAIN, ...groups } })
const RESULTS = {
  getReplicas: () => ['r1', 'r2', 'r3'].map((id) => ({ id })),
  getLiveness: seeing({ orders: view(['r1']) }),
  getHosted: () => ['main'],
  askPeers: () => [[ORDERS], []],
}
const HOST = ['host', 'orders', { wanted: 2 }]

function look(adoption: Adoption, results: object = {}, isStandby = false): unknown[][] {
  return playScript(adoption.look(isStandby), { ...RESULTS, ...results }).effects
}

test.each([
  { when: 'a peer hosts a group', results: {}, acts: [HOST], isDone: true },
  { when: 'it has the group', results: { getHosted: () => ['main', 'orders'] }, acts: [], isDone: true },
  { when: 'it has not registered', results: { getReplicas: () => [{ id: 'r1' }] }, acts: [], isDone: false },
  { when: 'no leader answers', results: { getLiveness: () => undefined }, acts: [], isDone: false },
  {
    when: 'a group runs on dedicated servers',
    results: { getLiveness: seeing({ orders: view(['x1']) }), askPeers: () => [[], []] },
    acts: [],
    isDone: true,
  },
  { when: 'a running peer is silent', results: { askPeers: () => [[ORDERS], undefined] }, acts: [HOST], isDone: false },
  {
    when: 'only a dead peer is silent',
    results: {
      getLiveness: seeing({ main: view(['r1', 'r2'], ['r3']), orders: view(['r1']) }),
      askPeers: () => [[ORDERS], undefined],
    },
    acts: [HOST],
    isDone: true,
  },
  { when: 'a peer has yet to register its group', results: { getLiveness: seeing({}) }, acts: [], isDone: false },
  {
    when: 'the first group has no members',
    results: { getLiveness: seeing({ main: view(['r2'], [], []) }), askPeers: () => [[], []] },
    acts: [],
    isDone: false,
  },
  { when: 'no peer can start the group', results: { askPeers: () => [[BROKEN], []] }, acts: [], isDone: false },
  { when: 'one peer can start it', results: { askPeers: () => [[BROKEN], [ORDERS]] }, acts: [HOST], isDone: true },
  {
    when: 'a question fails',
    results: { getReplicas: failing('timeout') },
    acts: [['log', 'debug', 'cannot look for additional groups yet: timeout']],
    isDone: false,
  },
])('when $when, the adoption is done: $isDone', ({ results, acts, isDone }) => {
  const adoption = new Adoption('r2', 'main')
  expect(look(adoption, results).filter(([kind]) => kind === 'host' || kind === 'log')).toEqual(acts)
  expect(adoption.pauseMs).toBe(isDone ? 30_000 : 500)
})

test('a group that cannot be hosted is tried again after growing pauses, and is logged once', () => {
  const adoption = new Adoption('r2', 'main')
  const looks = [1, 2, 3].map(() => [look(adoption, { host: failing('disk full') }).at(-1), adoption.pauseMs])
  expect(looks).toEqual([
    [['log', 'warn', 'cannot host group orders yet, and will keep trying: disk full'], 500],
    [HOST, 1_000],
    [HOST, 2_000],
  ])
})

test('a replica that is done asks nothing more, until it becomes a standby', () => {
  const adoption = new Adoption('r2', 'main')
  look(adoption, { getHosted: () => ['main', 'orders'] })
  expect(look(adoption)).toEqual([])
  expect(look(adoption, {}, true).at(-1)).toEqual(HOST)
  expect(adoption.pauseMs).toBe(10_000)
})
