// The rate at which a member supplies a copy (PROTOCOL 5 R11).
import { Recent } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { CopyPace } from '../../../packages/replica/src/core/parts/transfer/copy-pace.js'

const MiB = 1024 * 1024
const SECONDS = 10

/** The MiB a second that a receiver gets if it asks for the next piece within 1 ms. All sizes are in MiB. */
function rateOf({ writes = 0.01, state = 1, piece = 1, running = true }): number {
  let [asked, sent] = [0, 0]
  const step = { now: 0, send: () => sent++ }
  const disk = { recordBytes: 0, recent: new Recent() }
  const sizes = { log: { snapshotBytes: state * MiB }, options: { snapshotEveryBytes: 128 * MiB } }
  const pace = new CopyPace({ step, disk, role: { running }, scheduler: { activate: () => {} }, ...sizes } as never)
  const records = new Uint8Array(piece * MiB)
  for (; step.now < SECONDS * 1_000; step.now++) {
    if (writes > 0) disk.recent.add(step.now, 1)
    disk.recordBytes += (writes * MiB) / 1_000
    if (asked === sent) pace.send('r4', { kind: 'logChunk', token: ++asked, from: 1, next: 2, end: false, records })
    pace.settle()
  }
  return (sent * piece) / SECONDS
}

test.each([
  ['beside a few writes', 32, {}],
  ['beside writes of 50 MiB a second', 232, { writes: 50 }],
  ['if the state is twenty snapshot intervals large', 232, { writes: 10, state: 2_560 }],
  ['in pieces that would otherwise wait for a retry', 64, { piece: 16 }],
  ['from an idle member', 1_000, { writes: 0 }],
  ['from a sealed member', 1_000, { running: false }],
])('a copy %s runs at %i MiB a second', (_when, rate, load) => {
  expect(rateOf(load) / rate).toBeCloseTo(1, 1)
})
