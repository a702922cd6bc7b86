// Compares two built checkouts. Each runs the same machine on its own three replicas, and they are measured in turns.
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ROOT } from '../harness/builds.ts'
import { markdownTable, whole } from '../base/markdown.ts'
import { median, pairRatios } from '../base/stats.ts'
import { note, tempDir, type AtEnd } from '../base/tool.ts'
import { usageOf } from '../base/usage.ts'
import { startInstalled } from '../harness/coppice.ts'

/** The module is written beside the package of each checkout, so that it imports that one. */
const MODULE = `import { command, defineMachine } from 'coppice/machine'
import { z } from 'zod'
const row = z.object({ id: z.number(), note: z.string() })
export const rows = defineMachine({
  name: 'rows',
  version: 1,
  initial: () => ({ sum: 0, rows: new Map(Array.from({ length: 10_000 }, (_, id) => [id, { count: 0, note: '' }])) }),
  commands: {
    update: command(row, ({ rows }, { id, note }) => {
      const found = rows.get(id)
      found.note = note
      return ++found.count
    }),
    scan: command(row, (s, { id }) => {
      let sum = id
      for (const { count } of s.rows.values()) sum += count
      s.sum = sum
    }),
  },
})`
const CLIENT = `import { connect } from 'coppice'
import { rows } from './rows.mjs'
export const open = (url) => connect(url, { timeout: '60s' }).then((db) => ({ db, calls: db.machine(rows) }))`

const COMMANDS = ['update', 'scan'] as const
type Command = (typeof COMMANDS)[number]
const WARM_UP_UPDATES = 30_000

interface Build {
  readonly pids: readonly number[]
  readonly calls: Record<Command, (row: { id: number; note: string }) => Promise<unknown>>
}
interface Round {
  readonly perSecond: number
  /** The CPU time of all servers and machines for one command. */
  readonly micros: number
}

let lastCall = 0

/** Returns a table of medians. Each ratio is that of this checkout to `other`, round by round. */
export async function buildTable(
  atEnd: AtEnd,
  other: string,
  { callers, rounds, ms }: { readonly callers: readonly number[]; readonly rounds: number; readonly ms: number },
): Promise<string> {
  const builds = [await start(atEnd, resolve(other)), await start(atEnd, ROOT)]
  for (const build of builds) await measure(build, 'update', 64, (done) => done < WARM_UP_UPDATES)
  const rows: string[][] = []
  for (const command of COMMANDS)
    for (const count of callers) {
      note(`${command}, ${count} callers`)
      const found: Round[][] = [[], []]
      for (let round = 0; round < rounds; round++)
        for (const [i, build] of builds.entries())
          found[i]!.push(await measure(build, command, count, (_, elapsedMs) => elapsedMs < ms))
      const cells = (['perSecond', 'micros'] as const).flatMap((name) => {
        const [theirs = [], ours = []] = found.map((side) => side.map((round) => round[name]))
        return [whole(median(theirs)), whole(median(ours)), pairRatios(ours, theirs).median.toFixed(2)]
      })
      rows.push([command, String(count), ...cells])
    }
  return markdownTable(
    ['command', 'callers', 'other: calls/s', 'this', 'ratio', 'other: CPU µs', 'this', 'ratio'],
    rows,
  )
}

async function start(atEnd: AtEnd, root: string): Promise<Build> {
  const dir = tempDir(atEnd)
  writeFileSync(join(dir, 'rows.mjs'), MODULE)
  writeFileSync(join(dir, 'client.mjs'), CLIENT)
  const replicaFlags = ['--machine', join(dir, 'rows.mjs')]
  const { url, pids } = await startInstalled(atEnd, root, dir, { detached: true, replicaFlags })
  const { open } = (await import(pathToFileURL(join(dir, 'client.mjs')).href)) as {
    open(url: string): Promise<Pick<Build, 'calls'> & { db: { close(): Promise<void> } }>
  }
  const { db, calls } = await open(url)
  atEnd(() => db.close())
  // Starting servers have short-lived child processes, whose usage cannot be read.
  await calls.update({ id: 0, note: '' })
  return { pids, calls }
}

async function measure(
  { pids, calls }: Build,
  command: Command,
  callers: number,
  continues: (done: number, elapsedMs: number) => boolean,
): Promise<Round> {
  const { cpuMs } = usageOf(pids)
  const begun = performance.now()
  let done = 0
  const caller = async (): Promise<void> => {
    for (; continues(done, performance.now() - begun); done++)
      await calls[command]({ id: ++lastCall % 10_000, note: `the note of call ${lastCall}` })
  }
  await Promise.all(Array.from({ length: callers }, caller))
  const perSecond = (1_000 * done) / (performance.now() - begun)
  return { perSecond, micros: (1_000 * (usageOf(pids).cpuMs - cpuMs)) / done }
}
