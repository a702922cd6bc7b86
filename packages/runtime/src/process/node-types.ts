// What our declarations mention of Node. Programs may be compiled without its types: then these are
// `any`, and nothing else is missed.

/** @ts-ignore */
export type { X509Certificate } from 'node:crypto'
/** @ts-ignore */
export type { IncomingMessage, ServerResponse } from 'node:http'
/** @ts-ignore */
export type { Server, Socket } from 'node:net'
/** @ts-ignore */
export type { SecureContext, SecureContextOptions, TLSSocket } from 'node:tls'
