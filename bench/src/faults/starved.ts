// Loads three groups of one cluster to the full while busy loops take most of the host's processors.
import { connect, connectAdmin } from '../harness/sdk.ts'
import { markdownTable, whole } from '../base/markdown.ts'
import type { AtEnd } from '../base/tool.ts'
import { commandOf } from '../harness/builds.ts'
import { run } from '../harness/kit.ts'
import { coppiceUnderFaults } from './clusters.ts'
import { startBusyLoops } from './faults.ts'

const GROUPS = ['main', 'second', 'third']
const CALLERS = 256
const VALUE = 'x'.repeat(4_096)

export interface StarvedResult {
  readonly group: string
  readonly perSecond: number
  readonly longestMs: number
  readonly failed: number
  /** The error of the first put that failed. */
  readonly failure?: string
  /** The epochs that began during the load, as far as the group's history still has them, and their causes. */
  readonly epochs: readonly string[]
}

export async function measureStarved(
  atEnd: AtEnd,
  dir: string,
  seconds: number,
  loops: number,
): Promise<StarvedResult[]> {
  const { url } = await coppiceUnderFaults(atEnd, dir, undefined)
  for (const group of GROUPS.slice(1))
    await run(process.execPath, [commandOf(), 'group', 'create', group, '--config', url.join()])
  const loads = await Promise.all(GROUPS.map((group) => prepare(atEnd, url, group)))
  startBusyLoops(atEnd, loops)
  return Promise.all(loads.map((load) => load(seconds)))
}

/** Connects to a group, and returns a function that loads it. Puts have the default timeout. */
async function prepare(
  atEnd: AtEnd,
  url: readonly string[],
  group: string,
): Promise<(seconds: number) => Promise<StarvedResult>> {
  const admin = connectAdmin(url, { group, timeout: '60s' })
  atEnd(() => admin.close())
  const db = await connect(url, { group })
  atEnd(() => db.close())
  await db.kv.put('first', VALUE)
  const { epoch: first } = (await admin.getGroup()).state
  return async (seconds) => {
    const endsAt = performance.now() + 1_000 * seconds
    let puts = 0
    let longestMs = 0
    const failures: string[] = []
    const call = async (_: unknown, caller: number): Promise<void> => {
      for (let at = performance.now(); at < endsAt; at = performance.now()) {
        await db.kv.put(`key${caller}`, VALUE).then(
          () => puts++,
          (error) => failures.push(String(error)),
        )
        longestMs = Math.max(longestMs, performance.now() - at)
      }
    }
    await Promise.all(Array.from({ length: CALLERS }, call))
    const { history } = (await admin.getGroup()).state
    const epochs = history.filter(({ epoch }) => epoch > first).map(({ epoch, detail }) => `${epoch}: ${detail}`)
    const failure = failures.length === 0 ? {} : { failure: failures[0]! }
    return { group, perSecond: puts / seconds, longestMs, failed: failures.length, ...failure, epochs }
  }
}

export function starvedTable(results: readonly StarvedResult[]): string {
  const rows = results.map(({ group, perSecond, longestMs, failed, epochs }) => [
    group,
    ...[perSecond, longestMs, failed, epochs.length].map(whole),
  ])
  const details = results.flatMap(({ group, failure, epochs }) => [
    ...(failure === undefined ? [] : [`${group}, first failure: ${failure}`]),
    ...epochs.map((epoch) => `${group}, epoch ${epoch}`),
  ])
  const headings = ['group', 'puts a second', 'longest put, ms', 'failed puts', 'new epochs']
  return [markdownTable(headings, rows, 1), ...details].join('\n')
}
