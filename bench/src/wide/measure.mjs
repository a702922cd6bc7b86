// Measures the sides of one row in turn.
import { inOrderOf } from '../base/stats.ts'
import { cpuMsOf } from '../base/usage.ts'

/** Three servers need several runs before V8 has optimized their code. */
const WARM_UP_RUNS = 3

/** Returns for each side the CPU time and the elapsed time of one operation in each run, in microseconds. */
export async function measureSides(row, sides, { ms, runs }) {
  const figures = {}
  for (const [name, side] of Object.entries(sides)) {
    await side.client.ask('prepare', side.kind, row.group, row.place)
    figures[name] = { cpu: [], elapsed: [] }
    const isOurs = side.kind === 'ours' && !row.isLong
    await run(side, row.isLong ? 0 : ms * (isOurs ? WARM_UP_RUNS : 1))
  }
  for (let i = 0; i < runs; i++) {
    for (const [name, side] of inOrderOf(i, Object.entries(sides))) {
      const { cpu, elapsed } = await run(side, row.isLong ? 0 : ms)
      figures[name].cpu.push(cpu)
      figures[name].elapsed.push(elapsed)
    }
  }
  return figures
}

async function run({ client, kind, pids }, ms) {
  await client.ask('reset', kind)
  const before = cpuMsOf(pids)
  const measured = await client.ask('run', kind, ms)
  const serverMicros = 1_000 * (cpuMsOf(pids) - before)
  return {
    cpu: (measured.micros + serverMicros) / measured.operations,
    elapsed: (1_000 * measured.ms) / measured.operations,
  }
}
