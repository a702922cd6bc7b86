// The short form in which a client is logged. Its fields include buffers with recent keys and values.
import type { Epoch, GroupName } from '@coppice/protocol'
import type { ClerkLike, ConnectionState } from './api.ts'

/** The short form of a client, which `JSON.stringify` and `console.log` show. */
export interface ClientSummary {
  readonly state: ConnectionState
  /** Undefined until the client has found the cluster, like `epoch`. */
  readonly group: GroupName | undefined
  readonly epoch: Epoch | undefined
}

/** The name of the method that Node's `console.log` calls. */
export const INSPECT: unique symbol = Symbol.for('nodejs.util.inspect.custom')

export function summaryOf({ state = 'connected', configuration }: ClerkLike): ClientSummary {
  return { state, group: configuration?.group, epoch: configuration?.epoch }
}
