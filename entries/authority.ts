// The cluster's own certificate authority, for servers and the CLI. Clients never load it.
export { Authority, newRequest } from '@coppice/server/authority'
export type { Answer, CertificateRequest, ServerName } from '@coppice/server/authority'
