// Makes watch responses from events that the replica has encoded. A response is a head with all other fields, the
// events, and a tail. Watchers at the same index share the events, and the whole response if their IDs are equal too.
import { nextTurn } from '@coppice/runtime'
import type { EventBatch, Revision } from '@coppice/vkv/etcd'
import { encodeFrame, PREFIX_BYTES } from '../grpc/frames.ts'
import { WatchResponse, type Header } from '../schema/kv.ts'
import { decodeResponse, type Encodable } from '../schema/message.ts'
import { lengthOf } from '../schema/paged-list.ts'
import type { Call, Write } from '../services/method.ts'

type Fields = Encodable<typeof WatchResponse>

/** A client that accepts fragments gets responses of about this size. */
const FRAGMENT_BYTES = 1024 * 1024
/** The JSON of a larger entry is not kept for other watchers, because its memory is not counted. */
const MAX_SHARED_JSON_BYTES = 8 * 1024 * 1024

interface Format {
  /** Whether each revision is a response of its own. Scripts rely on one line of JSON for each. */
  readonly splits: boolean
  /** Encodes a response that has no events. */
  plain(fields: Fields): Uint8Array
  /** `eventBytes` is the size of the events in protobuf. */
  head(fields: Fields, eventBytes: number): Uint8Array
  events(part: Uint8Array, isFirst: boolean, mayKeep: boolean): Uint8Array
  readonly tail: readonly Uint8Array[]
  /** The responses that were last made of each batch. */
  readonly made: WeakMap<
    EventBatch,
    { watchId: bigint; revision: Revision; raftTerm: Header['raftTerm']; bytes: Uint8Array }
  >
}

const jsonOfPart = new WeakMap<Uint8Array, Uint8Array>()

const FORMATS: Readonly<Record<Call['protocol'], Format>> = {
  grpc: {
    splits: false,
    plain: (fields) => encodeFrame(WatchResponse, fields),
    head: (fields, eventBytes) => {
      const frame = encodeFrame(WatchResponse, fields)
      frame.writeUInt32BE(frame.length - PREFIX_BYTES + eventBytes, 1)
      return frame
    },
    events: (part) => part,
    tail: [],
    made: new WeakMap(),
  },
  json: {
    splits: true,
    plain: (fields) => Buffer.from(`${JSON.stringify({ result: WatchResponse.toJson(fields) })}\n`),
    head: (fields) => Buffer.from(`{"result":${JSON.stringify(WatchResponse.toJson(fields)).slice(0, -1)},"events":[`),
    events: (part, isFirst, mayKeep) => {
      let text = jsonOfPart.get(part)
      if (text === undefined) {
        const { events } = WatchResponse.toJson(decodeResponse(WatchResponse, part)) as { events: unknown[] }
        text = Buffer.from(`,${JSON.stringify(events).slice(1, -1)}`)
        if (mayKeep) jsonOfPart.set(part, text)
      }
      return isFirst ? text.subarray(1) : text
    },
    tail: [Buffer.from(']}}\n')],
    made: new WeakMap(),
  },
}

export class Responses {
  readonly #format: Format
  readonly #headerOf: (revision: Revision) => Header
  readonly #write: Write
  readonly #queued: Uint8Array[] = []

  constructor(protocol: Call['protocol'], headerOf: (revision: Revision) => Header, write: Write) {
    this.#format = FORMATS[protocol]
    this.#headerOf = headerOf
    this.#write = write
  }

  /** Queues a response that has no events. It must be flushed before any events are sent. */
  queue(revision: Revision, fields: Fields): void {
    this.#queued.push(this.#format.plain({ header: this.#headerOf(revision), ...fields }))
  }

  /** Sends the queued responses with one write. */
  async flush(): Promise<void> {
    if (this.#queued.length > 0) await this.#write(Buffer.concat(this.#queued.splice(0)), true)
  }

  /** Returns the responses for a batch that is not large. `revision` is for the header of the last one. */
  encode(batch: EventBatch, watchId: bigint, revision: Revision): Uint8Array {
    const { made, splits } = this.#format
    const last = made.get(batch)
    const { raftTerm } = this.#headerOf(revision)
    if (last?.watchId === watchId && last.revision === revision && last.raftTerm === raftTerm) return last.bytes
    const groups = splits ? batch.entries.map((entry) => [entry]) : [batch.entries]
    const chunks = groups.flatMap((entries) => {
      const header = this.#headerOf(entries === groups.at(-1) ? revision : entries[0]!.revision)
      return this.#chunksOf(
        { header, watchId },
        entries.flatMap(({ parts }) => parts!),
      )
    })
    const bytes = Buffer.concat(chunks)
    made.set(batch, { watchId, revision, raftTerm, bytes })
    return bytes
  }

  /** Sends the events of a large entry, which have `bytes` bytes, as one response. Only one part is held at a time. */
  async stream(
    fields: Fields,
    parts: AsyncIterable<Uint8Array> | Uint8Array[],
    bytes: number,
    entryBytes = bytes,
  ): Promise<void> {
    const format = this.#format
    let sent = 0
    for await (const part of parts) {
      if (sent === 0) await this.#write(format.head(fields, bytes), false)
      const events = format.events(part, sent === 0, entryBytes <= MAX_SHARED_JSON_BYTES)
      sent += part.length
      await this.#write(events, sent === bytes && format.tail.length === 0)
      await nextTurn()
    }
    for (const tail of format.tail) await this.#write(tail, true)
  }

  /** Like `stream`, for a client that accepts fragments. */
  async streamFragments(fields: Fields, parts: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const held: Uint8Array[] = []
    const send = async (fragment: boolean): Promise<void> => {
      const some = held.splice(0)
      await this.stream({ ...fields, fragment }, some, lengthOf(some), bytes)
    }
    for await (const part of parts) {
      if (held.length > 0 && lengthOf(held) + part.length > FRAGMENT_BYTES) await send(true)
      held.push(part)
    }
    await send(false)
  }

  #chunksOf(fields: Fields, parts: readonly Uint8Array[]): Uint8Array[] {
    const format = this.#format
    return [
      format.head(fields, lengthOf(parts)),
      ...parts.map((part, i) => format.events(part, i === 0, true)),
      ...format.tail,
    ]
  }
}
