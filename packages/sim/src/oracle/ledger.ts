// The exactly-once ledger (I6). It records which requests were executed in the committed log. It checks that each
// request ran at most once, and that no request ran after its client session was removed.
import { Reader, readRecordHeader, readRun, readU32, RECORD_HEADER_BYTES, RUN_OUTCOMES } from '@coppice/protocol'
import type { BytesPort, Index, TokenChange } from '@coppice/protocol'
import { check } from '../kernel/violation.ts'

interface Request {
  readonly clerkId: number
  readonly requestId: number
  readonly operation: string
}

export class Ledger {
  readonly #bytes: BytesPort
  /** For each log index, the operations that any replica applied at that index, whether or not they were committed. */
  readonly #appliedAt = new Map<Index, string | string[]>()
  /** Committed requests that no state machine has applied yet. */
  readonly #unapplied = new Map<Index, Request>()
  /** Index at which (clerkId, requestId) was executed. */
  readonly #executed = new Map<string, Index>()
  /** How often each operation was executed in the committed log. */
  readonly executions = new Map<string, number>()
  readonly #removedAt = new Map<number, Index>()
  /**
   * The index of each revocation, by the name of the access token. All keys written with a token start with its name.
   */
  readonly #revokedAt = new Map<string, Index>()
  /** The requests of the newest record, which count only if its outcomes are complete (R8). */
  readonly #requests: [Index, Request][] = []
  executedCount = 0
  skips = 0
  touches = 0
  barriers = 0
  ticks = 0
  /** The number of changes of the group's version. */
  switches = 0
  registrations = 0

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  applied(index: Index, operation: string): void {
    const known = this.#appliedAt.get(index)
    if (known === undefined) this.#appliedAt.set(index, operation)
    else if (typeof known === 'string') {
      if (known !== operation) this.#appliedAt.set(index, [known, operation])
    } else if (!known.includes(operation)) known.push(operation)
    const unapplied = this.#unapplied.get(index)
    if (unapplied?.operation !== operation) return
    this.#unapplied.delete(index)
    this.#executedAt(index, unapplied)
  }

  /**
   * The number of committed requests that no state machine executed, because they were duplicates or their clerk had
   * been removed.
   */
  get repeated(): number {
    return this.#unapplied.size
  }

  /** Clerks removed by the committed log. */
  get removals(): number {
    return this.#removedAt.size
  }

  /** One more record is committed. */
  commit(record: Uint8Array): void {
    const header = readRecordHeader(record)
    const reader = new Reader(record, RECORD_HEADER_BYTES)
    let index = header.firstIndex
    let isContinued = false
    if (record[RECORD_HEADER_BYTES] !== RUN_OUTCOMES) this.#requests.length = 0
    while (reader.at < reader.end) {
      const run = readRun(reader)
      if (run.kind === 'requests') {
        let at = run.opsStart
        for (let i = 0; i < run.count; i++, index++) {
          const length = readU32(record, at)
          const operation = this.#bytes.latin1(record, at + 4, at + 4 + length)
          this.#requests.push([index, { clerkId: run.clerkId, requestId: run.firstRequestId + i, operation }])
          at += 4 + length
        }
        continue
      }
      if (run.kind === 'outcomes') isContinued = run.isContinued
      if (run.kind === 'abort' || run.kind === 'outcomes') continue
      if (run.kind === 'skip') this.skips++
      else if (run.kind === 'touch') this.touches++
      else if (run.kind === 'expire') for (const clerkId of run.clerkIds) this.#removedAt.set(clerkId, index)
      else if (run.kind === 'barrier') this.barriers++
      else if (run.kind === 'tick') this.ticks++
      else if (run.kind === 'switch') this.switches++
      else if (run.kind === 'register') this.registrations++
      else if (run.kind === 'tokens') {
        const change = JSON.parse(this.#bytes.utf8(record, run.start, run.end)) as TokenChange
        if (change.kind === 'revoke') this.#revokedAt.set(change.id, index)
      }
      index++
    }
    if (!isContinued) for (const request of this.#requests.splice(0)) this.#committed(...request)
  }

  /** A request can be durable before it is applied. In that case it is checked when it is applied. */
  #committed(index: Index, request: Request): void {
    const { operation } = request
    const applied = this.#appliedAt.get(index)
    const isApplied = applied === operation || (Array.isArray(applied) && applied.includes(operation))
    if (isApplied) this.#executedAt(index, request)
    else this.#unapplied.set(index, request)
  }

  #executedAt(index: Index, { clerkId, requestId, operation }: Request): void {
    const key = `${clerkId}/${requestId}`
    const before = this.#executed.get(key)
    check(before === undefined, 'I6', () => `request ${key} executed at ${before} and again at ${index}`)
    const removed = this.#removedAt.get(clerkId)
    check(
      removed === undefined || index < removed,
      'I6',
      () => `request ${key} executed at ${index}, its clerk left at ${removed}`,
    )
    const revoked = this.#revokedAt.size === 0 ? undefined : this.#revokedAt.get(tokenOf(operation))
    check(revoked === undefined || index < revoked, 'I11', () => {
      return `request ${key} executed at ${index}, its token was revoked at ${revoked}`
    })
    this.#executed.set(key, index)
    this.executedCount++
    this.executions.set(operation, (this.executions.get(operation) ?? 0) + 1)
  }
}

/**
 * Returns the name of the access token with which this operation was written, or '' if there is none. The token is
 * recognized from the operation's key, because the workload starts each such key with the token's name.
 */
function tokenOf(operation: string): string {
  return /token-\d+(?=\/[ab])/.exec(operation)?.[0] ?? ''
}
