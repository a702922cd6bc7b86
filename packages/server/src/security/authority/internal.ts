// Helpers for Coppice's servers and its command. This is not a public API.
export { selfSigned } from './x509/self-signed.ts'
export { askFirst, isRefusal } from './ask.ts'
export { casNamedBy, readClientTrust } from './settings/client-trust.ts'
export { changeClientTrust } from './settings/share-client-trust.ts'
export { giveUpAuthority } from './ca/hand-over.ts'
export { reissueOutdated } from './issuing/reissue.ts'
