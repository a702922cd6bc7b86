// Applies an operation that has an idempotency key (PROTOCOL 9). The operation runs once, and retries get the stored reply
// until the idempotency key expires.
import type { Index, Writer } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import type { Merges } from './native/merges/apply-merge.ts'
import { OPERATIONS } from './operation-table.ts'
import type { KeyStore } from './store/key-store.ts'
import { OP_COND_PUT, type ParsedOperation } from './wire/operations/operations.ts'
import { FULL_IDEMPOTENCY_KEYS, refuseFull, WRITE_OK, WRITE_REUSED } from './wire/replies/replies.ts'

/** `op` was parsed from b[start, end). */
export function applyOnce(
  op: ParsedOperation,
  index: Index,
  b: Uint8Array,
  start: number,
  end: number,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
  merges: Merges,
): Job | void {
  const { once } = store
  const { asker } = store.sessions.owners
  const known = once.find(op, b, asker)
  if (known === 'same') {
    once.writeReply(out)
    // The result of a condPut has the written value, so its caller must learn that this attempt has not written it.
    if (op.kind === OP_COND_PUT && op.knownStart < op.innerStart) out.u8(0)
    return
  }
  if (known === 'other') return out.u8(WRITE_REUSED)
  // Reject the operation if its reply cannot be stored, because a retry would then run it a second time.
  if (once.full) return refuseFull(out, FULL_IDEMPOTENCY_KEYS)
  const replyAt = out.length
  const result = OPERATIONS[op.kind]!.apply(op, index, b, store, out, changes, merges)
  const isDone = result === undefined ? out.buffer[replyAt] === WRITE_OK : result !== false
  const rest = typeof result === 'object' ? result : undefined
  if (!isDone) return rest
  const keepReply = (): void => once.keep(index, store.elapsedMs, op, b, out.buffer, replyAt, out.length)
  const values = store.keys.values?.job
  if (values === undefined || values.reply.gaps.length === 0) {
    keepReply()
    return rest
  }
  return inOrder(values.completeReply(true), () => {
    // Other operations may have been parsed and looked up during the pause.
    op.parse(b, start, end)
    once.find(op, b, asker)
    keepReply()
    return rest
  })
}

function* inOrder(first: Job<unknown>, then: () => Job | undefined): Job {
  yield* first
  yield* then() ?? []
}
