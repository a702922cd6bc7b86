// The interface of a measured system: values that two copies edit independently and merge through one store.
import type { Kind, Verbs } from './edits.js'

/** One value with its store and two copies. */
export interface Shared<K extends Kind> {
  /** Changes a copy. The system treats everything that `change` does as one edit. */
  edit(copy: number, change: (value: Verbs[K]) => void): void
  /** Sends the copy's edits to the store, and brings the other copy's edits to this one. */
  sync(copy: number): Promise<Synced>
  /** The content that a reader of the copy sees, as JSON. */
  content(copy: number): unknown
  /** The size of the state that the store has to keep. */
  stateBytes(): number
}

export interface Synced {
  /** The bytes sent in both directions. */
  readonly bytes: number
  /** The part of the elapsed time that the store spent. */
  readonly storeMs: number
}

export interface System {
  readonly name: string
  share<K extends Kind>(kind: K): Promise<Shared<K>>
}

/** Measures the CPU time of this process, which other programs on the host affect least. */
export function processorMs<T>(work: () => T): { readonly result: T; readonly ms: number } {
  const before = process.cpuUsage()
  const result = work()
  return { result, ms: since(before) }
}

export function since(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}
