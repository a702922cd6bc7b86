// The comparison of two releases as the tests use it.
import { compareReleases, isUnexplained } from './compare.mjs'
import { describe } from './report.mjs'
import { Side } from './side.mjs'

export interface Plan {
  readonly firstSeed: number
  /** The number of programs of each kind. */
  readonly counts: Readonly<Record<string, number>>
}

/** The programs of CI. test/nightly/generated shows that they find the regressions of 0.6.0. */
export const CI_PLAN: Plan = {
  firstSeed: 1,
  counts: { typed: 5, inputs: 2, keys: 10, locks: 4, effects: 2, services: 2 },
}

/** Runs the programs on both releases. `unexplained` has a report of each difference that is neither listed nor a race. */
export async function check(olderName: string, newerName: string, plan: Plan) {
  const [older, newer] = [new Side(olderName), new Side(newerName)]
  try {
    const summary = await compareReleases(older, newer, plan)
    return {
      ...summary,
      unexplained: summary.differences.filter(isUnexplained).map((each) => describe(each, older, newer)),
    }
  } finally {
    await Promise.all([older.close(), newer.close()])
  }
}
