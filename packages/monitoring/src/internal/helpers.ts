// Helpers for Coppice's servers and its command. This is not a public API.
export { addressOf, askingFor } from '../http/callers.js'
export { whyNoReads } from '../routes/forwarded-reads.js'
export { askLiveness } from '../routes/liveness.js'
export { isReachable, openTo } from '../diagnosis/security/auth-mode.js'
export { securityFindings } from '../diagnosis/security/index.js'
export { describeTolerance, isLessThanPromised, toleranceOf } from '../diagnosis/availability/tolerance.js'
export { CLIENT_CERTIFICATE_WARNING } from '../diagnosis/security/client-certificates.js'
