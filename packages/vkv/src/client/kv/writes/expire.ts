// Changes the ttl of a key, and leaves its value and its session as they are.
import { assert, type Duration, type Index } from '@coppice/protocol'
import { encodeExpire } from '../../../core/wire/operations/expire.ts'
import type { Budget } from '../../calls/budget.ts'
import { submitWrite, type Writing } from './submit-write.ts'
import { ttlMsOf } from './write-options.ts'

/** The result of changing a key's ttl. */
export interface Expiring {
  /** Whether the key exists. A missing key stays missing. */
  readonly existed: boolean
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` reports every change after this one. */
  readonly next: Index
}

/** Errors: those of any write. */
export async function expire(
  writing: Writing,
  key: Uint8Array,
  ttl: Duration | null,
  budget: Budget,
): Promise<Expiring> {
  const operation = encodeExpire(key, ttl === null ? 0 : ttlMsOf(ttl, 'ttl'), writing.guards)
  const written = await submitWrite(writing, operation, budget, 'expire')
  assert(written.kind === 'ok', 'expire has no condition that could fail')
  return { existed: written.existed, version: written.version, next: written.version + 1 }
}
