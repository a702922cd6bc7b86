// Helpers for the key-value store. This is not a public API.
export { offsetOfJsonError, readJson } from '../structure/read-json.ts'
export { applyDelta } from '../delta.ts'
