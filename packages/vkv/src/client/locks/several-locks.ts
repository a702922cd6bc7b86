// Holds several locks at once. All clients take locks in the byte order of their names, so they cannot deadlock.
import { Deadline, whenAborted, type AbortSignalLike } from '@coppice/protocol'
import { observed, drainOf, type ClerkLike } from '@coppice/clerk/core'
import { compareBytes } from '../../core/table/compare-bytes.ts'
import { MAX_GUARDS } from '../../core/wire/operation-parts.ts'
import { LazyAbort, plainAbort } from '../calls/abort.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import { textKv, type Kv } from '../kv/kv.ts'
import type { KvPorts } from '../ports.ts'
import { checkFunction, invalid, kindOf, nameBytes, nameText } from '../values/codecs.ts'
import { admitted, giveBackUnused } from './admission.ts'
import { lockRequest, requestLock, type HeldLock, type LockOptions } from './lock.ts'
import { hasCode, waitBudget, waitMsOf } from './wait-rules.ts'

/** Options of `withLocks`. `wait` and `timeout` apply to all locks together. */
export type LocksOptions = Omit<LockOptions, 'token' | 'suspend'>

/** The locks under which the work of `withLocks` runs. */
export interface HeldLocks {
  /** Aborted when any of the locks is lost, before another client can hold it, and when the work has ended. */
  readonly signal: AbortSignalLike
  /** A view of the store whose writes the server rejects with FENCED once any of the locks has been lost. */
  readonly kv: Kv
  /** Each lock, with its `token` and `taken`, in the order of the given names. */
  readonly locks: readonly HeldLock[]
}

const byBytes = (a: Uint8Array, b: Uint8Array): number => compareBytes(a, 0, a.length, b, 0, b.length)

/**
 * Acquires all the locks or none, and returns them in the order of `names`. A name that is given twice is locked once.
 * `onLocked` gets the number of locks that are held so far.
 */
export async function acquireLocks(
  clerk: ClerkLike,
  ports: KvPorts,
  names: readonly (string | Uint8Array)[],
  options: LocksOptions,
  onLocked?: (count: number) => Promise<void>,
): Promise<HeldLock[]> {
  const given = names.map((name) => nameBytes(name, 'lock name', ports.text))
  const budget = waitBudget(clerk, ports, options)
  const waitMs = waitMsOf(options)
  const waiting = waitMs === undefined ? undefined : new Deadline(clerk.clock, waitMs)
  const optionsOfNext = (): LockOptions => {
    const rest = { ...options, ...budget.rest('lock'), suspend: false }
    return waiting === undefined ? rest : { ...rest, timeout: options.timeout, wait: waiting.leftMs }
  }
  const distinct = given.toSorted(byBytes).filter((name, i, all) => i === 0 || byBytes(name, all[i - 1]!) !== 0)
  for (;;) {
    const isOneByOne = onLocked !== undefined || distinct.length === 1
    const held = isOneByOne ? [] : await takeFree(clerk, ports, distinct, optionsOfNext())
    try {
      for (const name of distinct.slice(held.length)) {
        const next = optionsOfNext()
        held.push(await requestLock(clerk, ports, lockRequest(clerk, ports, name, next), next))
        await onLocked?.(held.length)
      }
    } catch (error) {
      giveBackUnused(held)
      throw error
    }
    if (held.every(({ valid }) => valid))
      return given.map((name) => held.find((lock) => byBytes(lock.name, name) === 0)!)
    // A lock was lost during the wait for a later one. Taking it again now would break the order.
    giveBackUnused(held)
  }
}

/**
 * Asks for all the locks in one round trip, without waiting. Keeps only those before the first busy one, so that no lock is
 * held during the wait for an earlier one.
 */
async function takeFree(
  clerk: ClerkLike,
  ports: KvPorts,
  names: readonly Uint8Array[],
  options: LockOptions,
): Promise<HeldLock[]> {
  const once = { ...options, wait: 0 }
  const requests = names.map((name) => lockRequest(clerk, ports, name, once))
  const results = await Promise.allSettled(requests.map((request) => requestLock(clerk, ports, request, once)))
  const locks = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  const failed = results.find((result) => result.status === 'rejected')
  if (failed === undefined) return locks
  // The caller asks again for a lock that has failed, unless its call has no time left.
  const isOver = !waitMsOf(options) && hasCode(failed.reason, 'TIMEOUT', 'UNAVAILABLE')
  giveBackUnused(locks.splice(isOver ? 0 : results.indexOf(failed)))
  if (isOver) throw failed.reason
  return locks
}

/** Runs `work` while holding all the locks, and releases them whatever happens. Fails if one was lost meanwhile. */
export async function withLocks<T>(
  clerk: ClerkLike,
  ports: KvPorts,
  names: readonly (string | Uint8Array)[],
  options: LocksOptions,
  work: (held: HeldLocks) => Promise<T> | T,
): Promise<T> {
  checkOptions(options, KNOWN.withLocks, 'withLocks')
  checkFunction(work, 'withLocks')
  if (!Array.isArray(names)) throw invalid(`withLocks: the names must be an array, not ${kindOf(names)}`)
  if (names.length === 0 || names.length > MAX_GUARDS)
    throw invalid(`withLocks: expected 1 to ${MAX_GUARDS} names, not ${names.length}`)
  const key = (): string => names.map((name) => nameText(name, ports.text)).join(', ')
  const locks = await observed(clerk, 'lock', key, () =>
    admitted(clerk, 'withLocks', options, () => acquireLocks(clerk, ports, names, options)),
  )
  const distinct = [...new Set(locks)]
  const abort = new LazyAbort(() => {
    const all = (ports.newAbort ?? plainAbort)(() => distinct.forEach((lock) => void lock.valid))
    for (const { signal } of distinct) {
      if (signal.aborted) all.abort(signal.reason)
      else whenAborted(signal, () => all.abort(signal.reason))
    }
    return all
  })
  const kv = textKv(clerk, ports).guarded(distinct.map(({ guard }) => guard))
  let result: T
  try {
    result = await drainOf(clerk).run(() =>
      work({
        get signal() {
          return abort.signal
        },
        kv,
        locks,
      }),
    )
  } finally {
    // The loss of one lock may have interrupted the work under all of them. A lock that cannot be given up expires.
    const isIntact = distinct.every(({ valid }) => valid)
    await Promise.allSettled(distinct.map((lock) => (isIntact ? lock.release() : lock.abandon())))
  }
  for (const lock of distinct) lock.checkNotLost()
  return result
}
