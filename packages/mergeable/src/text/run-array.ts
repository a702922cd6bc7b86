// Converts between the value of a shared text, which is an array of runs, and the RunList on which all algorithms work.
import { chunkedArrays } from '../elements/chunked-arrays.js'
import { RunList, runsOf } from './run-list.js'
import type { TextRun } from './runs.js'

export const {
  sourceOf: listOfRuns,
  arrayOf: arrayOfRuns,
  deferredSourceOf: deferredList,
} = chunkedArrays<RunList, TextRun>(
  (runs) => (runs.length === 0 ? RunList.EMPTY : RunList.fromRuns(runs)),
  ({ chunks }) => runsOf(chunks),
)
