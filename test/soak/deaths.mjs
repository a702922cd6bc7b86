// Simulates the table of failures: every host that takes part in a change fails at every message of that change, at
// four moments and in several ways.
//
//   node test/soak/deaths.mjs --seeds 2
//
// `--fall dies --fall returns` selects kinds of failure. `--only TEXT` selects and lists the scenarios whose names
// contain TEXT. `--out FILE` saves the page. Each cell is the longest time without an acknowledged write, in simulated
// milliseconds. The exit code is 1 if a group did not recover or an invariant was violated.
import { writeFile } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSeed } from '@coppice/sim'
import { ARROWS, DEATHS, DISTURBANCES } from '../simulation/deaths/index.ts'

const ports = { bytes: nodeBytes, text: nodeText }
const SCENARIOS = [...DEATHS, ...DISTURBANCES]
/** Each moment of a cell uses its own seeds, so that the cell covers as many clusters as possible. */
const MOMENTS = [...new Set(SCENARIOS.map(({ moment }) => moment))]

if (isMainThread) process.exitCode = await main()
else await work()

async function main() {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '1' },
      only: { type: 'string', default: '' },
      fall: { type: 'string', multiple: true, default: [] },
      workers: { type: 'string', default: '2' },
      out: { type: 'string' },
    },
  })
  const seeds = Number(values.seeds)
  const tasks = SCENARIOS.flatMap(({ name, moment, fall }, scenario) => {
    const left = fall !== undefined && values.fall.length > 0 && !values.fall.includes(fall)
    if (left || !name.includes(values.only)) return []
    const first = 1 + MOMENTS.indexOf(moment)
    return Array.from({ length: seeds }, (_, i) => ({ scenario, seed: first + MOMENTS.length * i }))
  })
  const results = await report(tasks, Number(values.workers), values.only !== '')
  const failed = results.filter((r) => !r.ok)
  for (const { scenario, seed, message } of failed) console.log(`${SCENARIOS[scenario].name}, seed ${seed}: ${message}`)
  const text = page(results, seeds, values.fall)
  if (values.out !== undefined) await writeFile(values.out, text)
  else if (values.only === '') console.log(text)
  console.log(
    `${results.length} runs of ${new Set(tasks.map((t) => t.scenario)).size} scenarios, ${failed.length} failed`,
  )
  return failed.length > 0 ? 1 : 0
}

/** Runs all tasks on a pool of workers. */
async function report(tasks, workers, aloud) {
  const results = []
  const waiting = tasks.toReversed()
  const run = () =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL(import.meta.url))
      const next = () => worker.postMessage(waiting.pop())
      worker.on('message', (result) => {
        results.push(result)
        if (aloud)
          console.log(`${SCENARIOS[result.scenario].name}, seed ${result.seed}: ${Math.round(result.gapMs)} ms`)
        if (results.length % 200 === 0) console.error(`${results.length} of ${tasks.length}`)
        next()
      })
      worker.on('error', reject)
      worker.on('exit', (code) => (code === 0 ? resolve() : reject(new Error(`worker ended with ${code}`))))
      next()
    })
  await Promise.all(Array.from({ length: workers }, run))
  return results
}

async function work() {
  parentPort.on('message', async (task) => {
    if (task === undefined) return parentPort.close()
    const { plan, play, gapMs } = SCENARIOS[task.scenario]
    const { ok, violation } = await runSeed(task.seed, { ports, plan, scenario: play, quick: true })
    parentPort.postMessage({ ...task, ok, message: violation?.message.split('\n')[0], gapMs: gapMs() })
  })
}

function page(results, seeds, falls) {
  const worst = new Map()
  const rowOf = ({ victim, fall, disturbance }) => disturbance ?? `${victim} ${fall}`
  for (const { scenario, gapMs } of results) {
    const key = `${SCENARIOS[scenario].kind}|${rowOf(SCENARIOS[scenario])}|${SCENARIOS[scenario].arrow}`
    worst.set(key, Math.max(worst.get(key) ?? 0, gapMs))
  }
  const kinds = [...new Set(SCENARIOS.map((s) => s.kind))]
  const parts = kinds.map((kind) => {
    const described = SCENARIOS.filter((s, scenario) => s.kind === kind && results.some((r) => r.scenario === scenario))
    const rows = [...new Set(described.map(rowOf))]
    const cell = (row, arrow) => {
      const ms = worst.get(`${kind}|${row}|${arrow}`)
      return ms === undefined ? '' : String(Math.round(ms))
    }
    return table(
      kind,
      ['', ...ARROWS],
      rows.map((row) => [row, ...ARROWS.map((arrow) => cell(row, arrow))]),
    )
  })
  const failed = results.filter((r) => !r.ok).length
  return `${heading(seeds, falls, results.length, failed)}\n${parts.join('\n')}`
}

function heading(seeds, falls, runs, failed) {
  const options = [...falls.map((fall) => `--fall '${fall}' `), seeds === 1 ? '' : `--seeds ${seeds} `].join('')
  return `# Failures during a reconfiguration

Made by \`node test/soak/deaths.mjs ${options}--out test/soak/deaths.md\`: ${runs} simulated runs, ${failed === 0 ? 'none of which broke' : `${failed} of which broke`} an invariant.

In each kind of reconfiguration, each participating host fails at each message (arrow) of the protocol. It fails at four
moments: when the message is about to be sent, is in flight, has arrived (its effect may or may not be durable), and is
about to be answered. The host stays down until the group has recovered without it, which means that three members serve
and no change is in progress. In a failover one host is already dead, so a member that fails returns after 700 ms. So
does a member whose disk was lost.

Each cell is the longest time without an acknowledged write, in simulated milliseconds. It is the worst of ${4 * seeds} runs (${seeds} per
moment), or of ${seeds} in the rows about lost messages, late messages and another operator. Four clients pause for 15 ms between
calls and also read, so a few tens of milliseconds mean that there was no noticeable pause. An empty cell means that this
kind of change has no such message. The failure of a member is detected after about 1,000 ms ([timeouts](../../docs/reference/cluster.md#setting-the-timeouts)),
and that of a config leader after 700 to 1,400 ms.

The messages are:

- **reserve**: an epoch number is proposed.
- **learn**: a spare is asked to learn the state.
- **fetch**: the spare requests the state from its source.
- **drain**: the primary is asked to admit no more writes.
- **seal**, **enter** and **relinquish**: the protocol's messages of these names.
- **activate**: the new configuration is proposed.
- **push**: the members are notified that the configuration was chosen.
- **append**: the first record of the new epoch, whose primary made its claim durable with ENTER.
`
}

function table(title, head, rows) {
  const widths = head.map((h, i) => Math.max(3, String(h).length, ...rows.map((r) => String(r[i]).length)))
  const line = (cells) =>
    `| ${cells.map((c, i) => (i === 0 ? String(c).padEnd(widths[i]) : String(c).padStart(widths[i]))).join(' | ')} |`
  const rule = `| ${widths.map((w, i) => (i === 0 ? '-'.repeat(w) : `${'-'.repeat(w - 1)}:`)).join(' | ')} |`
  return `## ${title}\n\n${[line(head), rule, ...rows.map(line)].join('\n')}\n`
}
