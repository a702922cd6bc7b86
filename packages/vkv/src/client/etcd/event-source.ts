// Delivers the encoded etcd events of one filter, once and in order, from a native watch with a view. Where that watch
// cannot continue, queries take over until they have caught up: at an unresolved change, and below the floor of the changes.
import type { ClerkLike, WatchFilter, WatchHandle } from '@coppice/clerk/core'
import {
  CompactedError,
  MAX_KEY_BYTES,
  readU53,
  Writer,
  type Change,
  type CoppiceError,
  type Index,
} from '@coppice/protocol'
import { STREAM_KEYS } from '../../core/wire/changes.ts'
import { CHANGE_UNRESOLVED, encodeEventFilter, writeEvent, type EventFilter } from '../../core/wire/etcd/events.ts'
import { commonPrefix, spanOf, type KeyRange, type Revision } from '../../core/wire/etcd/model.ts'
import { decodeEtcdReply, EtcdStatus, readEventsPage } from '../../core/wire/etcd/replies.ts'
import { encodeEtcdRequest, QUERY_ETCD_EVENTS } from '../../core/wire/etcd/requests.ts'

/** A source delivers about this many bytes, and then waits for `resume`. */
const WINDOW_BYTES = 256 * 1024

type Mode = 'view' | 'query' | 'closed'

export type EventClerk = Pick<ClerkLike, 'clock' | 'readAnswer' | 'watch'>

export interface EventSink {
  /** The sink may keep the bytes. */
  onEvent(index: Index, revision: Revision, bytes: Uint8Array): void
  /** Follows some events, or a change of `next`. */
  onAdvanced(): void
  /** The floor of a CompactedError is a revision. */
  onFailed(error: unknown): void
}

/** Returns the topics of a native watch that include all keys of the range. */
export function topicsOf(range: KeyRange): Pick<WatchFilter, 'stream' | 'topic' | 'exact'> {
  const exact = range.rangeEnd.length === 0 && range.key.length <= MAX_KEY_BYTES
  return { stream: STREAM_KEYS, topic: commonPrefix(spanOf(range)).subarray(0, MAX_KEY_BYTES), exact }
}

export class EventSource {
  /** All events below this index have been delivered. */
  next: Index
  readonly #clerk: EventClerk
  readonly #filter: EventFilter
  readonly #sink: EventSink
  #mode: Mode = 'view'
  #handle: WatchHandle | undefined
  /** The number of delivered events of entry `next`. */
  #partial = 0
  /** The bytes that were delivered since the last `resume`. */
  #owed = 0
  #onResume: (() => void) | undefined
  #hasSynced = false

  /** Throws if the clerk accepts no further watch. */
  constructor(clerk: EventClerk, filter: EventFilter, from: Index, sink: EventSink) {
    this.next = from
    this.#clerk = clerk
    this.#filter = filter
    this.#sink = sink
    this.#watch()
  }

  /** Whether events are delivered as they are committed. */
  get isCurrent(): boolean {
    return this.#hasSynced && this.#mode !== 'closed'
  }

  /** Says that the sink can take more. */
  resume(): void {
    if (this.#owed === 0) return
    this.#handle?.consumed(this.#owed)
    // The replica reports by itself that the watch has caught up only if it has had to pause it.
    if (this.#owed >= WINDOW_BYTES) this.#handle?.requestProgress?.()
    this.#owed = 0
    this.#onResume?.()
  }

  /** Asks for a call of `onAdvanced`, even if there are no events. */
  requestProgress(): void {
    this.#handle?.requestProgress?.()
  }

  close(): void {
    this.#enter('closed')
  }

  #enter(mode: Mode): void {
    this.#handle?.close()
    this.#handle = undefined
    this.#mode = mode
  }

  #watch(): void {
    this.#enter('view')
    this.#handle = this.#clerk.watch(
      { ...topicsOf(this.#filter), view: encodeEventFilter(this.#filter), from: this.next, windowBytes: WINDOW_BYTES },
      {
        changes: (changes, next) => this.#onChanges(changes, next),
        synced: (next) => {
          this.#hasSynced = true
          this.#advance(next)
        },
        end: (error) => this.#onEnd(error),
      },
    )
  }

  #onChanges(changes: readonly Change[], next: Index): void {
    for (const { index, kind, topic, payload, size } of changes) {
      if (kind === CHANGE_UNRESOLVED) {
        this.#advance(index)
        return this.#query()
      }
      this.#deliver(index, readU53(topic, 0), payload, size)
    }
    this.#advance(next)
  }

  #onEnd(error: CoppiceError): void {
    // The undo parts may reach further back than the changes. If they do not, the query tells the floor as a revision.
    if (error instanceof CompactedError) this.#query()
    else this.#fail(error)
  }

  #deliver(index: Index, revision: Revision, bytes: Uint8Array, size: number): void {
    this.#partial = index === this.next ? this.#partial + 1 : 1
    this.next = index
    if ((this.#owed += size) >= WINDOW_BYTES) this.#hasSynced = false
    this.#sink.onEvent(index, revision, bytes)
  }

  #advance(next: Index): void {
    if (next > this.next) [this.next, this.#partial] = [next, 0]
    this.#sink.onAdvanced()
  }

  #query(): void {
    if (this.#mode === 'closed') return
    this.#enter('query')
    this.#catchUp().catch((error: unknown) => this.#fail(error))
  }

  async #catchUp(): Promise<void> {
    let repeated = this.#partial
    // The first query only asks for the offset.
    for (let from = 0, skip = 0, isDone = false; ;) {
      if (this.#owed > 0) await new Promise<void>((resolve) => (this.#onResume = resolve))
      if (this.#mode !== 'query') return
      if (isDone) return this.#watch()
      const query = encodeEtcdRequest({ kind: QUERY_ETCD_EVENTS, events: { ...this.#filter, from, skip, to: 0 } })
      const { bytes, minIndex } = await this.#clerk.readAnswer(query)
      const { status, revision, body } = decodeEtcdReply(bytes)
      if (this.#mode !== 'query' || status === EtcdStatus.INDEXING) continue
      if (status === EtcdStatus.COMPACTED) throw new CompactedError(from, body.u53())
      const page = readEventsPage(body)
      if (from === 0) {
        from = this.next + page.offset
        continue
      }
      for (const event of page.events) {
        if (repeated-- > 0) continue
        // An imported key has the revision that it had in its source.
        const index = Math.max(this.next, event.kv.modRevision - page.offset)
        const out = new Writer(64)
        writeEvent(out, index === this.#filter.compactedAt ? { ...event, prevKv: undefined } : event)
        this.#deliver(index, index + page.offset, out.view(), out.length)
      }
      ;({ next: from, skip } = page)
      isDone = from > revision
      this.#advance(isDone ? minIndex : from - page.offset)
    }
  }

  #fail(error: unknown): void {
    if (this.#mode === 'closed') return
    this.close()
    this.#sink.onFailed(error)
  }
}
