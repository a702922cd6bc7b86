// Compares the results of released tests with the listed differences.
import type { Difference } from './differences.js'

/** The result of one test, as vitest-main.mjs writes it. */
export interface Result {
  readonly file: string
  readonly title: string
  readonly state: string
  readonly line?: number
  readonly error: string
}

/** Describes each test that has not passed and is not listed, and each listed failure that has not occurred. */
export function problemsOf(results: readonly Result[], listed: readonly Difference[]): string[] {
  const unexplained = results.filter(({ state }) => state !== 'passed')
  const stale: string[] = []
  for (const { file, titles, line, error } of listed) {
    for (const title of titles) {
      const index = unexplained.findIndex(
        (each) => each.file === file && each.title === title && each.line === line && each.error.includes(error),
      )
      if (index >= 0) unexplained.splice(index, 1)
      else stale.push(`${file}:${line} "${title}" does not fail as differences.ts says`)
    }
  }
  return [
    ...unexplained.map((each) => `${each.file}:${each.line} "${each.title}" ${each.state}: ${each.error}`),
    ...stale,
  ]
}
