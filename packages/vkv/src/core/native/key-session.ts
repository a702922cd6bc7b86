// The session of a key, which an entry query returns in place of the value on request.
//
//   u53 session · u53 its ttl · i64 etcd lease (0: none)        empty if the key has no session
import { readU53, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { KeyStore } from '../store/key-store.ts'
import { getInt64, setInt64 } from '../wire/etcd/int64.ts'

export function writeKeySession(store: KeyStore, key: Uint8Array, start: number, end: number, out: Writer): void {
  const id = store.lifetimes.sessionOf(key, start, end)
  if (!store.sessions.has(id)) return
  out.u53(id)
  out.u53(store.sessions.ttlOf(id))
  const at = out.grow(8)
  setInt64(out.buffer, at, store.etcd.leaseOf(id))
}

export function decodeKeySession(b: Uint8Array): { id: Index; ttlMs: Millis; lease: bigint } | undefined {
  return b.length === 0 ? undefined : { id: readU53(b, 0), ttlMs: readU53(b, 8), lease: getInt64(b, 16) }
}
