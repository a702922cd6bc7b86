// The rate at which a member supplies a copy (PROTOCOL 5 R11), against a model of a device that it shares with commits.
import { Recent } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { CopyPace } from '../../../../../packages/replica/src/core/parts/transfer/copy-pace.ts'
import { CommitWaits } from '../../../../../packages/replica/src/core/services/commit-waits.ts'
import { seeded } from '../../../../kit/random.mjs'

const MiB = 1024 * 1024
const SECONDS = 20
/** The receiver keeps this many MiB requested. */
const WINDOW = 4

/**
 * The device serves `device` MiB a second in order of arrival. A commit waits for it and for `tripMs`, and the next
 * one begins `pauseMs` later. `laterTripMs` applies after two seconds. Sizes are in MiB, and rates in MiB a second.
 */
function run({
  device = 1_000,
  tripMs = 2,
  laterTripMs = 0,
  jitterMs = (_random: number): number => 0,
  pauseMs = 20,
  writes = 0,
  state = 1,
  piece = 0.25,
  running = true,
}) {
  let [asked, received, freeAt, writeAt, commitAt] = [0, 0, 0, pauseMs, Infinity]
  const arrivals: number[] = []
  const random = seeded(1)
  const waits: number[] = []
  const step = {
    now: 0,
    send: (): unknown => arrivals.push((freeAt = Math.max(freeAt, step.now) + (1_000 * piece) / device)),
  }
  const disk = { recordBytes: 0, recent: new Recent() }
  const log = { snapshotBytes: state * MiB, nextIndex: 1 }
  const role = { running, commitIndex: 1 }
  const commits = new CommitWaits({ log, role, step } as never)
  const options = { snapshotEveryBytes: 128 * MiB }
  const pace = new CopyPace({ step, disk, role, log, commits, options, scheduler: { activate: () => {} } } as never)
  const records = new Uint8Array(piece * MiB)
  for (; step.now < SECONDS * 1_000; step.now++) {
    if (step.now >= commitAt) [role.commitIndex, commitAt, writeAt] = [log.nextIndex, Infinity, step.now + pauseMs]
    if (step.now >= writeAt) {
      log.nextIndex++
      ;[commitAt, writeAt] = [
        Math.max(freeAt, step.now) + ((step.now > 2_000 && laterTripMs) || tripMs) + jitterMs(random()),
        Infinity,
      ]
      waits.push(commitAt - step.now)
    }
    if (pauseMs !== Infinity) disk.recent.add(step.now, 1)
    disk.recordBytes += (writes * MiB) / 1_000
    commits.update()
    while (arrivals[received]! <= step.now) received++
    while ((asked - received) * piece < WINDOW)
      pace.send('r4', { kind: 'logChunk', token: ++asked, from: 1, next: 2, end: false, records })
    pace.settle()
  }
  const meanWaitMs = waits.reduce((sum, ms) => sum + ms, 0) / waits.length
  return { rate: (received * piece) / SECONDS, meanWaitMs, commits: waits.length }
}

test.each([20, 50, 120, 400, 1_000])(
  'beside light writes, a copy gets most of a device of %i MiB a second',
  (device) => {
    const { rate, meanWaitMs } = run({ device })
    expect(rate).toBeGreaterThan(0.65 * device)
    expect(meanWaitMs).toBeLessThan(25)
  },
)

test.each([50, 120, 400, 1_000])(
  'commits without pauses keep half of their rate on a device of %i MiB a second',
  (device) => {
    expect(run({ device, pauseMs: 0 }).commits).toBeGreaterThan(run({ device: Infinity, pauseMs: 0 }).commits / 2)
  },
)

test.each([
  ['members that are far apart', { tripMs: 150, pauseMs: 0 }],
  ['a delay that begins during the copy and has another cause', { laterTripMs: 60 }],
  ['commits that vary widely', { jitterMs: (random: number) => -10 * Math.log(1 - random) }],
  ['occasional slow commits', { jitterMs: (random: number) => (random < 0.05 ? 40 : 0) }],
  ['a group that cannot commit', { tripMs: Infinity }],
  ['rare writes', { pauseMs: 1_000 }],
])('a copy is not held back by %s', (_cause, load) => {
  expect(run({ device: 400, ...load }).rate).toBeGreaterThan(200)
})

test.each([
  ['four times as fast as the log grows', 200, { writes: 50 }],
  ['twenty times as fast, if the state is twenty snapshot intervals large', 200, { writes: 10, state: 2_560 }],
  ['a piece before its request is repeated', 63, { piece: 16 }],
])('however much it delays commits, a copy gets %s', (_what, rate, load) => {
  expect(run({ device: 220, pauseMs: 0, ...load }).rate).toBeGreaterThan(rate)
})

test.each([
  ['an idle member', { pauseMs: Infinity }],
  ['a sealed member', { running: false, pauseMs: 0 }],
])('a copy from %s runs at the speed of the device', (_source, load) => {
  expect(run({ device: 100, ...load }).rate).toBeCloseTo(100, 0)
})
