// The types of Node that the declarations of this package mention. A program that is compiled without
// Node's types sees them as `any`.

/** @ts-ignore */
export type { IncomingMessage, ServerResponse } from 'node:http'
/** @ts-ignore */
export type { Socket } from 'node:net'
