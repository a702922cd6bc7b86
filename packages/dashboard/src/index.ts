// What a server needs in order to serve the dashboard: its files, and the types of the messages that it expects.
export { readAsset, readStartPage, type Asset } from './assets.js'
export type { KeyAction, KeyAnswers, Rights } from './browser/keys-api.js'
