// The zero-copy hot path: operations are encoded into the send buffer, and replies are decoded in the receive buffer. A
// clerk that has no such path gets an adapter that copies the bytes.
import type { CallOptions, ClerkLike, Decode, DirectCalls, ReadOptions, SubmitOptions } from '../api.ts'
import type { Sessions } from '../writes/sessions.ts'
import type { Call, CallOwner } from './call.ts'
import { CallSpace } from './space.ts'

export interface DirectPorts {
  readonly sessions: Sessions
  readonly reads: CallOwner &
    NonNullable<DirectCalls['observed']> & { submit(call: Call, options: ReadOptions | undefined): void }
  /** Returns false if the call was rejected before it started. */
  readonly begin: (call: Call, options: CallOptions | undefined) => boolean
}

export class DirectPath implements DirectCalls {
  readonly operations = new CallSpace()
  readonly queries = new CallSpace()
  readonly #ports: DirectPorts

  constructor(ports: DirectPorts) {
    this.#ports = ports
  }

  get observed(): NonNullable<DirectCalls['observed']> {
    return this.#ports.reads
  }

  submit<T, C>(end: number, decode: Decode<T, C>, context: C, options?: SubmitOptions): Promise<T> {
    const { sessions, begin } = this.#ports
    const session = sessions.choose(end - this.operations.start, options)
    const { promise, call } = this.operations.take<T, C>(session, end, decode, context)
    if (begin(call, options)) sessions.submit(session, call, options)
    return promise
  }

  read<T, C>(end: number, decode: Decode<T, C>, context: C, options?: ReadOptions): Promise<T> {
    const { reads, begin } = this.#ports
    const { promise, call } = this.queries.take<T, C>(reads, end, decode, context)
    if (begin(call, options)) reads.submit(call, options)
    return promise
  }
}

/** An adapter that copies the bytes, for clerks without a hot path. */
class OverBytes implements DirectCalls {
  readonly operations = new CallSpace()
  readonly queries = new CallSpace()
  readonly #clerk: ClerkLike

  constructor(clerk: ClerkLike) {
    this.#clerk = clerk
  }

  async submit<T, C>(end: number, decode: Decode<T, C>, context: C, options?: SubmitOptions): Promise<T> {
    const { buffer, start } = this.operations
    const reply = await this.#clerk.submit(buffer.slice(start, end), options)
    return decode(reply, 0, reply.length, context)
  }

  async read<T, C>(end: number, decode: Decode<T, C>, context: C, options?: ReadOptions): Promise<T> {
    const { buffer, start } = this.queries
    const reply = await this.#clerk.read(buffer.slice(start, end), options)
    return decode(reply, 0, reply.length, context)
  }
}

/** Returns the clerk's hot path, or an equivalent adapter over its other methods. */
export function directOf(clerk: ClerkLike): DirectCalls {
  return clerk.direct ?? new OverBytes(clerk)
}
