// Helpers for Coppice's servers and its command. This is not a public API.
export { selfSigned } from '../self-signed.js'
export { askFirst, isRefusal } from '../ask.js'
export { casNamedBy, readClientTrust, restoredTrust, storeClientTrust } from '../client-trust.js'
export { changeClientTrust, SharedClientTrust } from '../share-client-trust.js'
export { giveUpAuthority } from '../hand-over.js'
export { reissueOutdated } from '../reissue.js'
