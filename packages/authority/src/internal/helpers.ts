// Helpers for Coppice's servers and its command. This is not a public API.
export { selfSigned } from '../self-signed.js'
export { askFirst, isRefusal } from '../ask.js'
export { readClientTrust, restoredTrust, storeClientTrust } from '../client-trust.js'
export { changeClientTrust, SharedClientTrust } from '../share-client-trust.js'
