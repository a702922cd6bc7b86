// Converts between the value of a shared text, which is an array of runs, and the RunList on which all algorithms work.
import { chunkedArrays } from '../elements/chunked-arrays.ts'
import { RunList, runsOf } from './run-list.ts'
import type { TextRun } from './runs.ts'

export const {
  sourceOf: listOfRuns,
  arrayOf: arrayOfRuns,
  deferredSourceOf: deferredList,
} = chunkedArrays<RunList, TextRun>(
  (runs) => (runs.length === 0 ? RunList.EMPTY : RunList.fromRuns(runs)),
  ({ chunks }) => runsOf(chunks),
)
