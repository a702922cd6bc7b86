// Has the store evaluate the conditions of a write on plain JSON (vkv/12), so that the write is one request (PROTOCOL 6,
// rule O4). A group before vkv/12 refuses that request, and the client then evaluates the conditions. Until it is known
// which of the two applies, one write finds out, and the later writes wait at the clerk's gate.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, type Millis } from '@coppice/protocol'
import { markJsonConditions } from '../../../core/wire/operations/json-conditions.js'
import { ParsedWrite } from '../../../core/wire/operations/operations.js'
import { WRITE_UNDECIDED } from '../../../core/wire/replies/replies.js'
import type { Budget } from '../../calls/budget.js'
import { REFUSED_MS } from '../../compat/vkv9-support.js'
import { fallbacks } from './keyed-write.js'
import { inTurn } from './reserved-place.js'
import { lacksSupport, SWITCH_WAITS_MS, WriteCall, type Accepted, type Decode } from './write-call.js'

export interface JsonWrite<Reply, T> {
  readonly what: string
  /** Returns a new encoding of the write, with conditions on bytes. */
  encode(): Uint8Array
  /** Whether the condition at this position compares JSON. */
  isJson(position: number): boolean
  readonly decode: Decode<Reply>
  /** See `SubmitOptions`. By default, only a reply without a verdict has no effect. */
  readonly hasNoEffect?: ((reply: Uint8Array) => boolean) | undefined
  /** Completes the write. If the store has given no verdict, the requests of `call` precede all later writes. */
  finish(reply: Accepted<Reply>, call: WriteCall): Promise<T>
  /** Makes the whole write in a group before vkv/12. */
  withoutStore(): Promise<T>
}

/** A connection's knowledge of its group. */
interface Support {
  isPresent: boolean
  /** The latest refusal. An upgrade of the members begins a new epoch, but a switch that was merely slow does not. */
  refusal?: { readonly epoch: number | undefined; readonly until: Millis }
}

const supports = new WeakMap<ClerkLike, Support>()
const parsed = new ParsedWrite()
const isUndecided = (reply: Uint8Array): boolean => reply[0] === WRITE_UNDECIDED

export function writeJson<Reply extends { readonly kind: string }, T>(
  clerk: ClerkLike,
  budget: Budget,
  write: JsonWrite<Reply, T>,
): Promise<T> {
  // A program's own implementation of a clerk neither has the gate, nor makes a group switch its version.
  if (clerk.writeGate === undefined) return write.withoutStore()
  if (!supports.has(clerk)) supports.set(clerk, { isPresent: false })
  const support = supports.get(clerk)!
  return inTurn(clerk, budget, write.what, () => {
    const { isPresent, refusal } = support
    const isRefused =
      refusal !== undefined && refusal.epoch === clerk.configuration?.epoch && clerk.clock.now() < refusal.until
    return !isPresent && isRefused ? write.withoutStore() : askStore(clerk, budget, write, support)
  })
}

async function askStore<Reply extends { readonly kind: string }, T>(
  clerk: ClerkLike,
  budget: Budget,
  write: JsonWrite<Reply, T>,
  support: Support,
): Promise<T> {
  const operation = write.encode()
  parsed.parse(operation, 0, operation.length)
  markJsonConditions(parsed, operation, write.isJson)
  // A group that has vkv/12 needs no form for groups before vkv/11.
  fallbacks.delete(operation)
  const call = new WriteCall(clerk, budget, write.what, write.hasNoEffect ?? isUndecided)
  // The first refusal makes the group switch. Only a connection's first write waits for that.
  const waitsMs = support.refusal === undefined ? SWITCH_WAITS_MS : []
  const asked = call.submit(operation, write.decode, isUndecided, waitsMs)
  const open = support.isPresent ? undefined : clerk.writeGate?.(budget.ordered)?.close()
  /** Starts the rest of this write, and then the writes that have waited. */
  const resume = (rest: () => Promise<T>): Promise<T> =>
    open === undefined ? rest() : new Promise((resolve) => open(() => resolve(rest())))

  let reply: Accepted<Reply>
  try {
    reply = await asked
  } catch (error) {
    call.end()
    if (!(error instanceof CoppiceError && lacksSupport(error))) {
      // A full group has checked the operation's form first.
      support.isPresent ||= error instanceof CoppiceError && error.code === 'NO_SPACE'
      return resume(() => Promise.reject(error as Error))
    }
    const until = error.unsupported === true ? clerk.clock.now() + REFUSED_MS : Infinity
    support.isPresent = false
    support.refusal = { epoch: clerk.configuration?.epoch, until }
    return resume(write.withoutStore)
  }
  support.isPresent = true
  try {
    return await resume(() => write.finish(reply, call))
  } finally {
    call.end()
  }
}
