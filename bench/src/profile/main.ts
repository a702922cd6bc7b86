// npm run bench -- profile: the CPU time of an operation by process and by part, beside the minimum cost of relaying the
// same batches.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { join } from 'node:path'
import { MIX_NAMES, type BenchResult, type MixName } from '@coppice/cli/bench'
import { coppiceSide } from '../base/coppice-side.ts'
import { markdownTable, short, whole } from '../base/markdown.ts'
import { fill, measure, type Side } from '../base/side.ts'
import { namesOf, note, numberOf, optionsOf, runTool, tempDir } from '../base/tool.ts'
import { until } from '../harness/kit.ts'
import { PARTS, sharesOf, type Shares } from './parts.ts'
import { PROFILES } from './places.ts'
import { relay } from './relay.ts'

const HELP = `Says where the processor time of an operation goes: by process, and by part of the program. Beside it stands what three
processes need that do nothing but pass a batch on, append it durably and acknowledge it. Coppice runs from its
sources, so that each function has its file.

Usage: npm run bench -- profile [options]

  --mix LIST       workloads (default: put,get)
  --callers N      calls in flight (default: 64)
  --replicas N     (default: 3)
  --seconds N      of each profile (default: 5)
  --keys N         (default: 100000)
  --value BYTES    (default: 128)
  --dir DIR        where the data go (default: the system's temporary directory)

Example:
  npm run bench -- profile --mix put --callers 256`

/** V8 has finished compiling by then. */
const WARMUP_MS = 6_000
const WRITTEN_MS = 20_000
/** The bytes that a put adds to a record, besides its value. */
const BYTES_OF_A_PUT = 50

interface Found {
  readonly name: string
  /** CPU time per operation, in µs. */
  readonly micros: number
  readonly shares: Shares
}

await runTool(async (atEnd) => {
  const given = optionsOf(HELP, {
    mix: 'put,get',
    callers: '64',
    replicas: '3',
    seconds: '5',
    keys: '100000',
    value: '128',
    dir: '',
    output: 'table',
  })
  const mixes = namesOf('mix', given.mix, MIX_NAMES)
  const [callers, replicas, seconds, keys, valueBytes] = (
    ['callers', 'replicas', 'seconds', 'keys', 'value'] as const
  ).map((name) => numberOf(name, given[name])) as [number, number, number, number, number]
  const dir = tempDir(atEnd, given.dir === '' ? undefined : given.dir)
  const profiles = join(dir, 'profiles')
  mkdirSync(profiles)
  process.env[PROFILES] = profiles
  process.env['NODE_OPTIONS'] = `--import=${new URL('profiled-process.ts', import.meta.url).href}`
  note('starting …')
  const side = await coppiceSide(atEnd, { parent: dir, replicas, fromSource: true })
  await fill(side, { keys, valueBytes })
  for (const mix of mixes) {
    note(`${mix}: profiling …`)
    const load = { mix, callers, keys, valueBytes, seconds: seconds + 1, warmupMs: WARMUP_MS }
    const result = await profiled(profiles, side, load, seconds)
    print(mix, callers, result, await foundOf(profiles, side, result))
  }
  delete process.env['NODE_OPTIONS']
  const bytes = callers * (valueBytes + BYTES_OF_A_PUT)
  const { batchesPerSecond, primary, backup } = await relay(atEnd, dir, bytes, seconds)
  const least = `${whole(bytes)} bytes, ${whole(batchesPerSecond)} a second: ${whole(primary)} µs at the primary, ${whole(backup)} at each backup`
  process.stdout.write(`\nThree processes that only pass batches on and append them, ${least}.\n`)
})

/** Profiles all processes in the middle of the measured window. */
async function profiled(
  dir: string,
  side: Side,
  load: Parameters<typeof measure>[1],
  seconds: number,
): Promise<BenchResult> {
  for (const name of readdirSync(dir)) if (name.endsWith('.json')) rmSync(join(dir, name))
  const signal = (): void => {
    for (const name of readdirSync(dir)) if (/^\d+$/.test(name)) reportProcess(Number(name))
  }
  let runs = false
  const onBegun = (): void => {
    runs = true
    signal()
  }
  const onProgress = (elapsedMs: number): void => {
    if (!runs || elapsedMs < seconds * 1_000 - 500) return
    runs = false
    signal()
  }
  return measure(side, { ...load, observer: { onBegun, onProgress } })
}

function reportProcess(pid: number): void {
  try {
    process.kill(pid, 'SIGUSR2')
  } catch (error) {
    // The clients of an earlier run have already exited.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/** The profiles of the client and of all replicas. */
async function foundOf(dir: string, side: Side, result: BenchResult): Promise<Found[]> {
  const sharesIn = async (name: string | number): Promise<Shares> => {
    const file = join(dir, `${name}.json`)
    await until(`profile of the process ${name}`, () => existsSync(file), WRITTEN_MS)
    return sharesOf(JSON.parse(readFileSync(file, 'utf8')) as Profiler.Profile)
  }
  const microsOf = (id: string): number => (result.cpu.find((each) => each.id === id)!.ms * 1_000) / result.operations
  return Promise.all(
    [
      { name: 'client', file: 'client' },
      ...side.watched.slice(0, side.replicas).map(({ id, pid }) => ({ name: id, file: pid })),
    ].map(async ({ name, file }) => ({ name, micros: microsOf(name), shares: await sharesIn(file) })),
  )
}

function print(mix: MixName, callers: number, { opsPerSecond }: BenchResult, found: readonly Found[]): void {
  const rows = PARTS.map((part) => [
    part,
    ...found.map(({ micros, shares }) => short(micros * shares.parts.get(part)!)),
  ])
  const all = ['all', ...found.map(({ micros }) => short(micros))]
  const asleep = ['asleep, % of the time', ...found.map(({ shares }) => whole(100 * shares.asleep))]
  const heading = `\n${mix}, ${callers} callers, ${whole(opsPerSecond)} a second while profiled; µs of an operation:\n\n`
  process.stdout.write(
    `${heading}${markdownTable(['part', ...found.map(({ name }) => name)], [...rows, all, asleep])}\n`,
  )
}
