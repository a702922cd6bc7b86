// The linearizability checker: reads recorded histories and decides them.
export { checkHistory } from './check.ts'
export type { CheckOptions, CheckResult } from './check.ts'
export { describe } from './explain.ts'
export { HistoryError, operationsOf, parseHistory } from './history.ts'
export type { HistoryEvent, HistoryFunction, Operation } from './history.ts'
export type { ExactNumber, Json } from './json.ts'
export type { Budget } from './search.ts'
