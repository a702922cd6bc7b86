// Watches the values that commands publish: `for await (const event of db.machine(hall).watch('seats'))`.
import type { BytesPort, Index } from '@coppice/protocol'
import { Reader, utf8Of } from '@coppice/protocol'
import { ToldChanges, type Told } from '@coppice/clerk/core'
import { decodeData } from '../core/data/decode.js'
import { STREAM_PUBLISHED } from '../core/context.js'
import { clerkOptions, type CallOptions, type CallPorts } from './call-ports.js'

/** The options of a watch. `timeout` applies only until the watch has started. */
export interface TopicWatchOptions extends CallOptions {
  /** The position to resume from: an event's `next`, or a watch's `position`. Default: the present. */
  readonly from?: Index | undefined
  /** Watches all topics that start with the given string. Default: false. */
  readonly prefix?: boolean | undefined
}

/** @deprecated Use `TopicEvent`. */
export type News<Value> = TopicEvent<Value>

/** A value that a command has published. */
export interface TopicEvent<Value> {
  readonly topic: string
  readonly value: Value
  /** The log index of the command. */
  readonly index: Index
  /**
   * A watch with `from: next` resumes after this event. If a command has published several values and only some
   * were received, all of them are delivered again.
   */
  readonly next: Index
}

/**
 * Yields every published value exactly once and in order, across failovers. Leaving the loop, calling `return` or
 * aborting the signal ends the watch. It throws COMPACTED (a CompactedError) if events that it needs are no longer
 * retained, and ABORTED, TIMEOUT (if it never started), OVERLOADED or a permanent error of the connection.
 */
export class TopicWatch<Value> implements AsyncIterableIterator<TopicEvent<Value>, undefined> {
  readonly #changes: ToldChanges<TopicEvent<Value> | undefined>
  readonly #bytes: BytesPort
  #next: Index

  /** @internal */
  constructor({ clerk, bytes, hold }: CallPorts, topic: string, options: TopicWatchOptions = {}) {
    const { from = 0, prefix = false, signal } = options
    const { timeoutMs = clerk.timeoutMs } = clerkOptions(options)
    const encode = (text: string): Uint8Array => {
      const encoded = new Uint8Array(bytes.utf8Length(text))
      bytes.writeUtf8(encoded, text, 0)
      return encoded
    }
    const filter = { stream: STREAM_PUBLISHED, topic: utf8Of(topic, 'topic', { encode }), exact: !prefix, from }
    this.#bytes = bytes
    this.#next = from
    this.#changes = new ToldChanges(clerk, filter, (told) => this.#eventOf(told), { signal, timeoutMs, hold })
  }

  /**
   * Resolves when the watch has started, so that it sees every call that starts later. Rejects if the watch ends
   * before that.
   */
  get ready(): Promise<void> {
    return this.#changes.ready
  }

  /** The position from which another watch can resume, or 0 before the watch has started. */
  get position(): Index {
    return this.#next
  }

  async next(): Promise<IteratorResult<TopicEvent<Value>, undefined>> {
    for (;;) {
      const { done, value } = await this.#changes.next()
      if (done === true) return { done, value: undefined }
      if (value !== undefined) return { done: false, value }
    }
  }

  async return(): Promise<IteratorResult<TopicEvent<Value>, undefined>> {
    await this.#changes.return()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** Returns undefined for a progress notification. */
  #eventOf({ change, next }: Told): TopicEvent<Value> | undefined {
    this.#next = next
    if (change === undefined) return undefined
    const { topic, payload, index } = change
    const value = decodeData(new Reader(payload), this.#bytes) as Value
    return { topic: this.#bytes.utf8(topic, 0, topic.length), value, index, next }
  }
}
