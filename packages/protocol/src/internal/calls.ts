// The timeout, the signal and the error of a call, without the schemas and codecs that the main entry would add to a
// browser's bundle. This is not a public API.
export { whenAborted } from '../base/abort.ts'
export { Deadline, MAX_TIMER_MS, within } from '../base/deadline.ts'
export { CoppiceError } from '../contracts/errors.ts'
export { positiveDuration, shownDuration, type Duration } from '../parsing/duration.ts'
