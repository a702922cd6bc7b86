// A key with everything that an export needs to write it again elsewhere.
import { copyOf, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import { KEY_MERGEABLE, mergeableKind, type MergeableKind } from '../wire/replies/past-replies.ts'
import { KeyState, type Keys } from './history/key-state.ts'

export interface KeyRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The ttl that is left, or 0 if the key has expired. */
  readonly ttlMs?: Millis | undefined
  /** The wall-clock time at which the ttl runs out, if it is known. */
  readonly expiresAt?: Millis | undefined
  /** The session or etcd lease that the key is bound to. */
  readonly session?: Index | undefined
  readonly mergeable?: MergeableKind | undefined
}

export function recordIn(store: Keys, handle: number, bytes: BytesPort, originMs?: Millis): KeyRecord {
  const key = copyOf(store.keys.keyOf(handle))
  const { kind, expiry, session, type, typeVersion, rule } = new KeyState().present(store, handle, key, 0, key.length)
  return {
    key,
    value: copyOf(store.keys.valueOf(handle)),
    ttlMs: expiry === 0 ? undefined : Math.max(0, expiry - store.elapsedMs),
    expiresAt: expiry === 0 || originMs === undefined ? undefined : originMs + expiry,
    session: session === 0 ? undefined : session,
    mergeable:
      kind === KEY_MERGEABLE
        ? mergeableKind({ type, typeVersion, rule }, (name) => bytes.utf8(name, 0, name.length))
        : undefined,
  }
}
