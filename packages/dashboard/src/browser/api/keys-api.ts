// The messages between the key browser and a replica. Keys and values are in hexadecimal, because they can be any bytes.
import type { Rights } from '@coppice/protocol/internal/helpers'

/** The session that a key ends with. */
interface KeySession {
  readonly id: number
  readonly ttlMs: number
  /** Only for a token that may list sessions. */
  readonly name: string | undefined
  /** The ID as etcdctl prints it, if the session is an etcd lease. */
  readonly lease: string | undefined
}

/** The queries of the key browser, each with its answer. */
export interface KeyAnswers {
  /** The viewer's rights, from which the page chooses the actions that it offers. */
  rights: Rights
  /** One page of a prefix. A folder stands for all keys that begin with it. `next` is the start of the next page. */
  list: {
    entries: { key: string; isFolder: boolean }[]
    next?: string | undefined
    /** The quotas that count all keys of the prefix, and the full ones within it, in bytes. */
    quotas?: { prefix: string; limit: number; used: number }[] | undefined
  }
  /** The version of a missing key is 0. `session` is null if the key has none. */
  head: { version: number; ttlMs: number | undefined; session: KeySession | null }
  /** `value` is cut short if `size` is large. */
  value: { version: number; value: string; size: number }
  /** Newest first, from before the version `before`, each with the start of its value. A deletion has no value. */
  history: { more: boolean; versions: { version: number; agoMs: number | undefined; value: string | undefined }[] }
}

/** A change that the key browser requests. It applies only at this version of the key, or token of the lock. */
export type KeyAction = { key: string; ifVersion: number } & (
  { action: 'put'; value: string } | { action: 'restore'; version: number } | { action: 'delete' | 'revoke' }
)
