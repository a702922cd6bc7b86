// The oracle for user-defined machines: generated commands must do on a machine what they do on plain JavaScript data.
//
//   node test/oracles/machine/main.mjs [--commands 1000000] [--from SEED] [--root CHECKOUT] [--progress]
//   node test/oracles/machine/main.mjs --sizes                 also bounds the records of commands on long values
//   node test/oracles/machine/main.mjs --released CHECKOUT     compares the replay of old log formats with that release
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { compareSeed } from './compare.mjs'
import { legacyTranscript } from './legacy.mjs'
import { loadReplicas } from './replica.mjs'
import { checkSizes } from './sizes.mjs'

const { values } = parseArgs({
  options: {
    commands: { type: 'string', default: '20000' },
    from: { type: 'string', default: '1' },
    root: { type: 'string', default: fileURLToPath(new URL('../../../', import.meta.url)) },
    progress: { type: 'boolean', default: false },
    sizes: { type: 'boolean', default: false },
    released: { type: 'string' },
  },
})
const MAX_PRINTED = 5
const newReplica = await loadReplicas(values.root)
const newReleased = values.released === undefined ? undefined : await loadReplicas(values.released)
const counts = { commands: 0, queries: 0, threw: 0, rejected: 0, differences: 0 }

function compareWithRelease(seed) {
  const expected = legacyTranscript(seed, newReleased)
  const actual = legacyTranscript(seed, newReplica)
  counts.commands += expected.length
  const at = expected.findIndex((line, i) => line !== actual[i])
  if (at === -1) return
  const column = [...expected[at]].findIndex((character, i) => character !== [...(actual[at] ?? '')][i])
  const around = (line = '') => line.slice(Math.max(0, column - 150), column + 150)
  throw new Error(`command ${at} differs\n  now: ${around(actual[at])}\n  released: ${around(expected[at])}`)
}

for (let seed = Number(values.from); counts.commands < Number(values.commands); seed++) {
  if (values.progress && seed % 1_000 === 0) process.stderr.write(`before seed ${seed}: ${JSON.stringify(counts)}\n`)
  try {
    if (values.sizes) checkSizes(seed, newReplica, counts)
    else if (newReleased === undefined) compareSeed(seed, newReplica, counts)
    else compareWithRelease(seed)
  } catch (error) {
    const text = error.constructor === Error ? error.message : error.stack
    if (++counts.differences <= MAX_PRINTED) process.stdout.write(`seed ${seed}: ${text}\n`)
  }
}
process.stdout.write(`Node.js ${process.version}: ${JSON.stringify(counts)}\n`)
process.exitCode = counts.differences === 0 ? 0 : 1
