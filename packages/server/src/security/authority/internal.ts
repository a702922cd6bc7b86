// Helpers for Coppice's servers and its command. This is not a public API.
export { selfSigned } from './x509/self-signed.js'
export { askFirst, isRefusal } from './ask.js'
export { casNamedBy, readClientTrust } from './settings/client-trust.js'
export { changeClientTrust } from './settings/share-client-trust.js'
export { giveUpAuthority } from './ca/hand-over.js'
export { reissueOutdated } from './issuing/reissue.js'
