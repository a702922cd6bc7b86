// Helpers for Coppice's servers and its command. This is not a public API.
export { addressOf, askingFor } from '../http/callers.ts'
export { whyNoReads } from '../routes/forwarded-reads.ts'
export { askLiveness } from '../routes/liveness.ts'
export { isReachable, openTo } from '../diagnosis/security/auth-mode.ts'
export { securityFindings } from '../diagnosis/security/index.ts'
export { describeTolerance, isLessThanPromised, toleranceOf } from '../diagnosis/availability/tolerance.ts'
export { CLIENT_CERTIFICATE_WARNING } from '../diagnosis/security/client-certificates.ts'
