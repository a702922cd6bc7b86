// The instructions that the client process receives, and the results that it returns.

/** The group that hosts the state machine. The KV store is the cluster's first group. */
export const GROUP = 'shelf'
export const KINDS = ['put', 'command'] as const
export type Kind = (typeof KINDS)[number]

export interface Work {
  readonly kind: Kind
  readonly callers: number
  readonly ms: number
}
export interface Done {
  readonly operations: number
  readonly perSecond: number
}
