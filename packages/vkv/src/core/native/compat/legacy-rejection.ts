// Clients of 0.1.0 do not know the reply to a put over a mergeable value, so the primary refuses it with a message.
import { ValueNotLoaded } from '@coppice/replica'
import { isTxnOverMerged } from '../apply-txn.js'
import { isPutOverMerged } from '../apply-write.js'
import type { KeyStore } from '../../store/key-store.js'
import { OP_COND_PUT, OP_PUT, type ParsedOperation } from '../../wire/operations/operations.js'
import { OP_TXN, OP_TXN_TIMED } from '../../wire/operations/txn-operations.js'

export function legacyRejectionOf(
  store: KeyStore,
  op: ParsedOperation,
  buffer: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  if (store.merges.types.count === 0) return undefined
  if (op.parse(buffer, start, end) !== undefined) return undefined
  // An operation whose idempotency key is already known gets its usual reply.
  if (op.onceEnd > op.onceStart && store.once.find(op, buffer, undefined) !== 'new') return undefined
  const isTxn = op.kind === OP_TXN || op.kind === OP_TXN_TIMED
  let isRefused = false
  try {
    isRefused = isTxn
      ? isTxnOverMerged(op.txn, buffer, store)
      : [OP_PUT, OP_COND_PUT].includes(op.kind) && isPutOverMerged(op, buffer, store)
  } catch (error) {
    // The values were loaded ahead, but did not fit into memory. The entry itself then rejects such a put.
    if (!(error instanceof ValueNotLoaded)) throw error
  }
  return isRefused ? 'the key has a mergeable value: delete it first, or merge into it with a newer client' : undefined
}
