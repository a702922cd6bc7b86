// Runs sequences of events on simulated hosts, and counts the violations by kind. docs/internals/simulator.md has the
// options and the notation. The exit code is 1 after a violation.
import { Command, InvalidArgumentError } from 'commander'
import { allSequences, randomLosses, randomSequence, randomSplit } from './majority/generate.ts'
import { NAMED_SEQUENCES } from './majority/named.ts'
import { runSequences, sliceOf } from './majority/run-many.ts'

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

const command = new Command()
  .argument('[sequences...]', 'names or sequences (default: all named ones)')
  .option('--depth <n>', 'every sequence of this many events', count)
  .option('--random <n>', 'this many random sequences', count, 0)
  .option('--losses <n>', 'this many random sequences that end with loseAny', count, 0)
  .option('--splits <n>', 'this many random sequences that can split the history', count, 0)
  .option('--slice <k/n>', 'only every nth sequence, from the kth', fraction, [1, 1])
  .option('--without <regexp>', 'leave out the sequences that match', (text) => new RegExp(text))
  .option('--seed <n>', 'the seed of each run, and of the first random sequence', count, 1)
  .option('--show <n>', 'the number of failures to print of each kind', count, 3)
  .option('--trace', 'print the events of hosts and cores')
  .option('--steps', 'also print every input and effect')
  .parse()
const { depth, random, losses, splits, slice, without, seed, show, trace, steps } = command.opts()
const chosen = [
  ...command.args.map((text) => NAMED_SEQUENCES[text] ?? text),
  ...(depth === undefined ? [] : allSequences(depth)),
  ...Array.from({ length: random }, (_, i) => randomSequence(seed + i)),
  ...Array.from({ length: losses }, (_, i) => randomLosses(seed + i)),
  ...Array.from({ length: splits }, (_, i) => randomSplit(seed + i)),
]
const all = (chosen.length > 0 ? chosen : Object.values(NAMED_SEQUENCES)).filter((text) => !without?.test(text))
const options = { seed, show, trace: steps ? 'steps' : trace && 'events' }
const { failed, report } = await runSequences(sliceOf(all, slice[0], slice[1]), options)
console.log(report)
process.exitCode = failed === 0 ? 0 : 1
