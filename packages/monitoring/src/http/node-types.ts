// The Node types that this package's declarations mention. In a program that is compiled without Node's types,
// they become `any`, and everything else keeps its type.

/** @ts-ignore */
export type { IncomingMessage } from 'node:http'
