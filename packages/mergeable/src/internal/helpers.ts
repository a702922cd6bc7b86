// Helpers for the key-value store. This is not a public API.
export { offsetOfJsonError, readJson } from '../structure/read-json.js'
export { applyDelta } from '../delta.js'
