// Checks the increments of a view whose schema or codec may reject the sum. The store cannot run those, so the client reads
// the keys, and the transaction requires that they still have the versions that were read.
import type { CoppiceError } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { numberIn } from '../../../core/native/apply-increment.ts'
import { VERSION_EQUAL, type Comparison } from '../../../core/wire/operations/txn-operations.ts'
import type { Budget } from '../../calls/budget.ts'
import type { View } from '../../values/view.ts'
import { readMany } from '../reads/read-many.ts'

export interface Sum {
  readonly key: Uint8Array
  readonly by: number
  readonly view: Pick<View<unknown, unknown>, 'problemOfSum'>
}

export interface CheckedSums {
  /** The verdict is valid as long as these hold. */
  readonly asRead: readonly Comparison[]
  readonly problem: CoppiceError | undefined
}

export async function checkSums(clerk: ClerkLike, sums: readonly Sum[], budget: Budget): Promise<CheckedSums> {
  const { entries } = await readMany(
    clerk,
    sums.map(({ key }) => key),
    budget,
  )
  const problems = sums.map(({ key, by, view }, i) => {
    const before = entries[i] === undefined ? 0 : numberIn(entries[i].value)
    // The store itself refuses a value or a sum that is no safe integer.
    return before !== undefined && Number.isSafeInteger(before + by) ? view.problemOfSum(key, before + by) : undefined
  })
  return {
    asRead: sums.map(({ key }, i) => ({ key, relation: VERSION_EQUAL, version: entries[i]?.version ?? 0 })),
    problem: problems.find((problem) => problem !== undefined),
  }
}
