// Directed scenarios in which a spare copies a long log while the group is in use (PROTOCOL 5 R11).
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

const MiB = 1024 * 1024
const LOG_BYTES = 12 * MiB
const VALUE_BYTES = MiB / 2

function withLongLog(name: string, body: (s: Script) => Promise<void>): Scenario {
  const play = async (s: Script): Promise<void> => {
    steady(s)
    const client = s.client('bulk')
    for (let bytes = 0; bytes < LOG_BYTES; bytes += VALUE_BYTES) await client.put('large', undefined, VALUE_BYTES)
    await s.sleep(1_000)
    await body(s)
  }
  return untilDone(name, play, { idles: true, endsHeard: true, spares: 1, snapshotEveryBytes: 16 * LOG_BYTES })
}

/** The primary's writes queue behind the copied bytes, as if it shared its disk with the spare. */
function shareDisk(s: Script, mibPerSecond: number): void {
  const { kernel } = s.c
  const { disk } = s.members[0]!
  let busyUntil = 0
  s.onMessage((_from, _to, message) => {
    if (message.kind !== 'logChunk') return
    busyUntil = Math.max(busyUntil, kernel.now) + (1_000 * message.records.length) / (mibPerSecond * MiB)
    disk.hanging = true
    kernel.at(busyUntil, () => kernel.now < busyUntil || disk.release())
  })
}

async function copyOverSharedDisk(s: Script, mibPerSecond: number, longestWriteMs: number): Promise<void> {
  const writer = new SteadyWriter(s, 10)
  shareDisk(s, mibPerSecond)
  s.members[1]!.crash()
  await s.until(() => s.running(2))
  const from = s.c.kernel.now
  check(await s.until(() => s.running(3), 3_000), 'I10', () => 'the spare has not joined')
  await s.sleep(longestWriteMs + 120)
  writer.checkLongest(from, longestWriteMs)
}

/** Resolves with the duration of the copy that precedes `epoch`. */
async function copyMsUntil(s: Script, epoch: number): Promise<number> {
  const sentAt: number[] = []
  s.onMessage((_from, _to, { kind }) => kind === 'logChunk' && sentAt.push(s.c.kernel.now))
  check(await s.until(() => s.running(epoch), 10_000), 'I10', () => 'the spare has not joined')
  return Math.round(sentAt.at(-1)! - sentAt[0]!)
}

export const COPY_PACE_SCENARIOS: readonly Scenario[] = [
  withLongLog('spare-copies-over-a-shared-disk', (s) => copyOverSharedDisk(s, 64, 80)),
  // The rate exceeds that of the disk for two intervals, and the queue drains in a third. The whole copy takes 750 ms.
  withLongLog('spare-copies-over-a-slow-shared-disk', (s) => copyOverSharedDisk(s, 16, 300)),
  withLongLog('spare-copies-with-what-commits-leave-over', async (s) => {
    const writer = new SteadyWriter(s)
    s.members[1]!.crash()
    const ms = await copyMsUntil(s, 3)
    check(ms < 1_000, 'I10', () => `the copy took ${ms} ms, although it delayed no commit`)
    await writer.checkHealthy()
  }),
  withLongLog('writes-wait-for-the-copy-of-a-spare', async (s) => {
    s.crash(...s.members.slice(1))
    const ms = await copyMsUntil(s, 2)
    check(ms < 200, 'I18', () => `writes waited ${ms} ms for the copy`)
  }),
]
