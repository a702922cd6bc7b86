// The load generator's interface to a store, through which Coppice, Redis and etcd are measured. Keys are numbers, and
// the adapter supplies the values.
import type { Dataset } from './dataset.ts'

export interface Store {
  /** Writes a value of the configured size. On failure it rejects with an error whose `code` gives the reason. */
  put(key: number): Promise<unknown>
  /** Resolves with undefined or null when the key is missing. */
  get(key: number): Promise<unknown>
  /** Calls `found` for each existing key, so that it is not loaded again. Without this method, all keys are loaded. */
  present?(found: (key: number) => void): Promise<void>
  close(): Promise<void>
}

/**
 * The function that a store's module exports as `openStore`. `options` is JSON that is specific to the store, and
 * `clerk` is the index of the connection across all client processes.
 */
export type OpenStore<Options = never> = (options: Options, dataset: Dataset, clerk: number) => Promise<Store>

/** The module of a store adapter, and its options. */
export interface StoreSpec {
  /** URL of the module. */
  readonly module: string
  readonly options: unknown
}
