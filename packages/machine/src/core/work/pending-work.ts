// The built-in query and commands that list, cancel and retry a group's timers, calls and effects.
import type { BytesPort, Millis } from '@coppice/protocol'
import type { WorkContext } from '../context.ts'
import type { Data } from '../data/data.ts'
import { afterLease, withoutLease } from './leases.ts'
import type { Effect, GroupCall, Outbox, Root } from '../root.ts'
import { DEAD_CALL, DELIVER } from './sent-calls.ts'
import { decodeCall } from '../wire.ts'

/** A timer, a call to another group or an effect that has not finished. */
export interface PendingWork {
  readonly kind: 'timer' | 'call' | 'effect'
  /** Identifies the work for `cancelWork` and `retryWork`. A timer's id is the one that `context.after` returned. */
  readonly id: string
  /** The name of the command or of the effect. */
  readonly name: string
  /** The command's input, or the effect's payload. */
  readonly input: Data
  /** Dead work has exhausted its attempts, and waits until it is retried or cancelled. */
  readonly state: 'waiting' | 'dead'
  /** The number of failed attempts, including those whose worker was lost. */
  readonly tries: number
  /** The message of the last failure. */
  readonly error?: string | undefined
  /** The earliest time of the next attempt of a timer or an effect, in milliseconds since 1970. */
  readonly dueAt?: Millis | undefined
  /** The period of a repeating timer. */
  readonly everyMs?: Millis | undefined
  /** The target of a call, or '' for a call that the group makes to itself. */
  readonly group?: string | undefined
}

/** Selects pending work. */
export interface WorkFilter {
  readonly kind?: PendingWork['kind'] | undefined
  readonly state?: PendingWork['state'] | undefined
  /** The name of the command or of the effect. */
  readonly name?: string | undefined
  /** The number of matching items to skip. Default: 0. */
  readonly offset?: number | undefined
  /** The maximum number of items. Default: 1,000. */
  readonly limit?: number | undefined
  /** If false, every `input` is undefined. A list fails with TOO_LARGE if it exceeds 32 MiB. Default: true. */
  readonly inputs?: boolean | undefined
}

export const PENDING = '$pending'
export const CANCEL = '$cancel'
export const RETRY = '$retry'
const CALL_ID = 'call:'

export function listWork(root: Root, filter: WorkFilter, now: Millis, port: BytesPort): PendingWork[] {
  const { kind, state, name, offset = 0, limit = 1_000, inputs = true } = filter
  const found: PendingWork[] = []
  let matches = 0
  for (const work of allWork(root, filter, now, port)) {
    if (found.length >= limit) break
    const isMatch = (kind ?? work.kind) === work.kind && (state ?? work.state) === work.state
    if (isMatch && (name ?? work.name) === work.name && matches++ >= offset)
      found.push(inputs ? work : { ...work, input: undefined })
  }
  return found
}

/** Leaves out the tables in which nothing can match the filter. */
function* allWork(
  { timers, outbox, clock = 0 }: Root,
  { kind, state }: WorkFilter,
  now: Millis,
  port: BytesPort,
): Generator<PendingWork> {
  for (const [id, { at, command: name, input, everyMs, tries = 0, error }] of (kind ?? 'timer') === 'timer'
    ? timers
    : []) {
    const timer = { kind: 'timer', id, name, input, tries, error, everyMs: everyMs || undefined } as const
    // A timer with an infinite delay is never due either, but it has not failed.
    if (at === Infinity) yield { ...timer, state: tries > 0 ? 'dead' : 'waiting' }
    else yield { ...timer, state: 'waiting', dueAt: clock + at }
  }
  if (kind === 'timer') return
  const deliveries = new Map<string, Effect>()
  for (const [id, effect] of state === 'dead' ? [] : outbox.waiting) {
    const {
      name,
      payload: input,
      tries,
      error,
      notBefore: dueAt,
    } = effect.notBefore <= now ? afterLease(effect) : effect
    if (name === DELIVER) deliveries.set((input as { group: string }).group, effect)
    else yield { kind: 'effect', id, name, input, state: 'waiting', tries, error, dueAt }
  }
  for (const [group, queue] of (state !== 'dead' && outbox.calls?.rows) || []) {
    const { tries = 0, error } = deliveries.get(group) ?? {}
    for (const [number, { call }] of queue) {
      const { name, input } = decodeCall(call, port)
      yield { kind: 'call', id: `${CALL_ID}${number}`, name, input, state: 'waiting', tries, error, group }
    }
  }
  for (const [id, { name, payload, tries, error }] of outbox.dead) {
    const dead = { id, state: 'dead', tries, error } as const
    const call = name === DEAD_CALL ? (payload as unknown as GroupCall) : undefined
    yield call === undefined
      ? { kind: 'effect', name, input: payload, ...dead }
      : { kind: 'call', name: call.command, input: call.input, group: call.group, ...dead }
  }
}

/** Returns false if there is no such work. */
export function cancelWork({ waiting, dead, calls }: Outbox, id: string, context: WorkContext): boolean {
  // An emptied queue stays until the courier next reports, and the courier's effect is not the application's to cancel.
  if (id.startsWith(CALL_ID))
    return [...(calls?.rows.values() ?? [])].some((queue) => queue.delete(Number(id.slice(CALL_ID.length))))
  return context.cancel(id) || dead.delete(id) || (waiting.get(id)?.name !== DELIVER && waiting.delete(id))
}

/** Makes work that has failed due at once, with a fresh count of attempts. Returns false if there is no such work. */
export function retryWork(outbox: Outbox, id: string, context: WorkContext): boolean {
  const effect = outbox.waiting.get(id)
  const failed = effect !== undefined && effect.notBefore <= context.now ? afterLease(effect) : effect
  if (failed === undefined || failed.tries === 0) return context.retryTimer(id) || reviveDead(outbox, id, context)
  context.addEffect(id, { ...withoutLease(failed), tries: 0, notBefore: context.now })
  return true
}

/** Queues a dead effect or call again. Returns false if there is none with this id. */
export function reviveDead({ dead }: Outbox, id: string, context: WorkContext): boolean {
  const effect = dead.get(id)
  if (effect === undefined) return false
  dead.delete(id)
  if (effect.name === DEAD_CALL) context.addCall(effect.payload as unknown as GroupCall, true)
  else context.addEffect(id, { ...withoutLease(effect), tries: 0, notBefore: context.now })
  return true
}
