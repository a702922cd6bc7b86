// Runs many sequences of events on simulated hosts, and counts the violations by kind.
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSequence, type SequenceOptions } from './run-sequence.ts'

const ports = { bytes: nodeBytes, text: nodeText }

interface Options extends Pick<SequenceOptions, 'seed' | 'trace'> {
  readonly show?: number
}

/** Returns the number of failed sequences, and a report with the `show` shortest of each kind. */
export async function runSequences(sequences: readonly string[], { seed = 1, show = 3, trace }: Options = {}) {
  const cpuBefore = process.cpuUsage()
  const failures = []
  let checks = 0
  let losses = 0
  let slowest = { ms: 0, sequence: '' }
  for (const sequence of sequences) {
    const result = await runSequence(sequence, { ports, seed, trace })
    if (trace !== undefined) process.stdout.write(`${result.transcript.join('\n')}\n`)
    if (result.violation !== undefined) failures.push({ sequence, ...result.violation })
    if (result.slowestMs > slowest.ms) slowest = { ms: result.slowestMs, sequence }
    checks += result.checks
    losses += result.losses
    // A run never yields to the event loop, which the test runner needs.
    await new Promise((resolve) => setImmediate(resolve))
  }
  const { user, system } = process.cpuUsage(cpuBefore)
  const cpuMs = Math.round((user + system) / 1_000 / Math.max(1, sequences.length))
  const lines = [
    `${sequences.length} sequences with seed ${seed}, ${failures.length} failed, ${cpuMs} ms of CPU each`,
    `an intact majority served ${checks} times, within ${Math.round(slowest.ms)} simulated ms ('${slowest.sequence}')`,
  ]
  if (losses > 0) lines.push(`${losses} sets of hosts that may fail were lost`)
  failures.sort((a, b) => a.after.length - b.after.length)
  for (const kind of new Set(failures.map(({ invariant }) => invariant))) {
    const ofKind = failures.filter(({ invariant }) => invariant === kind)
    lines.push(`${kind}: ${ofKind.length}`)
    for (const { sequence, after, message } of ofKind.slice(0, show))
      lines.push(
        `  node test/simulation/majority.mjs --trace --seed ${seed} '${sequence}'`,
        `    after ${after}: ${message}`,
      )
  }
  return { failed: failures.length, report: lines.join('\n') }
}

/** Deals the sequences into `parts` slices, and returns the one numbered `part`, counted from 1. */
export function sliceOf(sequences: readonly string[], part: number, parts: number): string[] {
  return sequences.filter((_, i) => i % parts === part - 1)
}
