// Runs sequences of events on simulated hosts, and counts the violations by kind. docs/simulator.md has the
// options and the notation. The exit code is 1 after a violation.
import { fileURLToPath } from 'node:url'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { allSequences, NAMED_SEQUENCES, randomSequence, runSequence } from '@coppice/sim'
import { randomLosses } from '../../packages/sim/dist/majority/generate.js'
import { Command, InvalidArgumentError } from 'commander'

const ports = { bytes: nodeBytes, text: nodeText }

/**
 * Returns the number of failed sequences, and a report with the `show` shortest of each kind.
 * @param {readonly string[]} sequences
 * @param {{ seed?: number, show?: number, trace?: 'events' | 'steps' }} options
 */
export async function runSequences(sequences, { seed = 1, show = 3, trace } = {}) {
  const cpuBefore = process.cpuUsage()
  const failures = []
  let checks = 0
  let losses = 0
  let slowest = { ms: 0, sequence: '' }
  for (const sequence of sequences) {
    const result = await runSequence(sequence, { ports, seed, trace })
    if (trace !== undefined) console.log(result.transcript.join('\n'))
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

/**
 * Deals the sequences into `parts` slices, and returns the one numbered `part`, counted from 1.
 * @param {readonly string[]} sequences
 * @param {number} part
 * @param {number} parts
 */
export function sliceOf(sequences, part, parts) {
  return sequences.filter((_, i) => i % parts === part - 1)
}

/** @param {string} text */
function count(text) {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError('It must be a whole number.')
  return Number(text)
}

/** @param {string} text */
function fraction(text) {
  const [part = 0, parts = 0] = text.split('/').map(count)
  if (part < 1 || part > parts) throw new InvalidArgumentError('It must be K/N, with K from 1 to N.')
  return [part, parts]
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const command = new Command()
    .argument('[sequences...]', 'names or sequences (default: all named ones)')
    .option('--depth <n>', 'every sequence of this many events', count)
    .option('--random <n>', 'this many random sequences', count, 0)
    .option('--losses <n>', 'this many random sequences that end with loseAny', count, 0)
    .option('--slice <k/n>', 'only every nth sequence, from the kth', fraction, [1, 1])
    .option('--without <regexp>', 'leave out the sequences that match', (text) => new RegExp(text))
    .option('--seed <n>', 'the seed of each run, and of the first random sequence', count, 1)
    .option('--show <n>', 'the number of failures to print of each kind', count, 3)
    .option('--trace', 'print the events of hosts and cores')
    .option('--steps', 'also print every input and effect')
    .parse()
  const { depth, random, losses, slice, without, seed, show, trace, steps } = command.opts()
  const chosen = [
    ...command.args.map((text) => NAMED_SEQUENCES[text] ?? text),
    ...(depth === undefined ? [] : allSequences(depth)),
    ...Array.from({ length: random }, (_, i) => randomSequence(seed + i)),
    ...Array.from({ length: losses }, (_, i) => randomLosses(seed + i)),
  ]
  const all = (chosen.length > 0 ? chosen : Object.values(NAMED_SEQUENCES)).filter((text) => !without?.test(text))
  const options = { seed, show, trace: steps ? 'steps' : trace && 'events' }
  const { failed, report } = await runSequences(sliceOf(all, slice[0], slice[1]), options)
  console.log(report)
  process.exitCode = failed === 0 ? 0 : 1
}
