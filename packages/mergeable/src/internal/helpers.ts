// Helpers for the key-value store. This is not a public API.
export { readJson } from '../structure/read-json.js'
