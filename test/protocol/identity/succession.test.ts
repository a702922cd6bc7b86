// From which index a fenced log may hold acknowledged writes that its successor lacks.
import { firstStrandedIndex, forkOf, type Fork, type Lineage, type SuccessionNotice } from '@coppice/protocol'
import { expect, test } from 'vitest'

const notice = (clusterId: string, replaces: string, fork?: Fork): SuccessionNotice => ({
  clusterId,
  replaces,
  by: 'recovery',
  address: 'host:1',
  forks: fork === undefined ? {} : { main: fork },
})
/** A lineage whose epochs start at these indexes. */
const lineageOf = (starts: Record<number, number>): Lineage => [
  [0, 0],
  ...Object.entries(starts).map(([epoch, start]) => [Number(epoch), start] as const),
]
const logOf = (clusterId: string, starts: Record<number, number>, end: number) => ({
  clusterId,
  key: 'main',
  lineage: lineageOf(starts),
  end,
})

test.each([
  ['went on in a later epoch', { 1: 1, 2: 22 }, 30, forkOf(lineageOf({ 1: 1 }), 20, 1), 20],
  ['went on without the survivor’s last entries', { 1: 1, 2: 18 }, 30, forkOf(lineageOf({ 1: 1 }), 20, 1), 18],
  ['only has entries that were in flight', { 1: 1 }, 25, forkOf(lineageOf({ 1: 1 }), 20, 1), 25],
  ['went on after a backup, in the same epoch', { 1: 1 }, 25, forkOf(lineageOf({ 1: 1 }), 20, 0), 20],
  ['had dropped out before the backup', { 1: 1 }, 12, forkOf(lineageOf({ 1: 1, 2: 10 }), 20, 0), 12],
  [
    'never saw the survivor’s last epoch',
    { 1: 1, 2: 5, 4: 12 },
    30,
    forkOf(lineageOf({ 1: 1, 2: 5, 3: 10 }), 11, 3),
    5,
  ],
])('a replica that %s', (_, starts, end, fork, expected) => {
  expect(firstStrandedIndex(logOf('a', starts, end), 'a~1', [notice('a~1', 'a', fork)])).toBe(expected)
})

test('of two clusters that were recovered from the same one, each shares what both took from it', () => {
  const notices = [
    notice('a~1', 'a', forkOf(lineageOf({ 1: 1, 2: 22 }), 30, 2)),
    notice('a~2', 'a', forkOf(lineageOf({ 1: 1 }), 20, 1)),
    notice('a~3', 'a~2', forkOf(lineageOf({ 2: 5_000 }), 5_010, 2)),
  ]
  expect(firstStrandedIndex(logOf('a~1', { 3: 1_000 }, 1_005), 'a~3', notices)).toBe(20)
})

test('a group that a rebuild did not keep is stranded as a whole, and an unrelated successor proves nothing', () => {
  const kept = notice('a~1', 'a', forkOf(lineageOf({ 1: 1 }), 20, 1))
  expect(firstStrandedIndex(logOf('a', { 1: 1 }, 20), 'a~2', [kept, notice('a~2', 'a~1')])).toBe(1)
  expect(firstStrandedIndex(logOf('a', { 1: 1 }, 20), 'a~9', [kept])).toBeUndefined()
})
