// Compare-and-swap by value. The store compares bytes. If the stored bytes differ from the expected ones, the client
// checks whether its codec considers the two values equal. If it does, the client repeats the write, this time on the
// condition that the key still has the version that the store reported.
import { CoppiceError, copyOf, type Index } from '@coppice/protocol'
import { sameBytes } from '../../core/table/compare-bytes.js'
import { encodeCondPut, encodeDelete, encodePut } from '../../core/wire/operations.js'
import { WRITE_OK } from '../../core/wire/replies.js'
import type { Budget } from '../calls/budget.js'
import { keepingPlace } from '../compat/typed/kept-places.js'
import { defaultsIn, lacksDefaults } from '../values/filled-defaults.js'
import { differsOutside } from '../values/same-value.js'
import type { View } from '../values/view.js'
import { keyedWrite } from './keyed-write.js'
import type { PutOptions } from './kv-types.js'
import { submitWrite, writtenOf, type Written, type Writing } from './submit-write.js'
import { lifetimeOf, NO_VERSION, underKey } from './write-options.js'

/**
 * The reply, and the bytes of the value that was written. The caller's own buffer cannot be used for the result,
 * because the caller may have changed it since.
 */
export interface Exchanged {
  readonly reply: Written
  readonly written: Uint8Array | undefined
}

/**
 * An undefined `from` requires that the key is missing, and an undefined `to` deletes the key. `exact` means that the
 * caller gave the expected value as bytes, which match only identical bytes.
 */
export interface Exchange {
  readonly key: Uint8Array
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
  readonly exact: boolean
  /** The caller's value that `from` encodes. */
  readonly expected: unknown
}

/** Errors: those of any write. */
export const exchange: typeof compareAndSwap = (writing, view, wanted, options, budget) => {
  const write = () => compareAndSwap(writing, view, wanted, options, budget)
  return wanted.from && lacksDefaults(wanted.from)
    ? keepingPlace(writing.clerk, budget, ([status]) => status !== WRITE_OK, write)
    : write()
}

async function compareAndSwap<K, V>(
  writing: Writing,
  view: View<K, V>,
  wanted: Exchange,
  options: PutOptions,
  budget: Budget,
): Promise<Exchanged> {
  const { key, exact } = wanted
  const lifetime = lifetimeOf(options)
  const first = keyedWrite(
    (form, patternOf) => {
      const pattern = wanted.from && patternOf?.(wanted.from)
      return encodeCondPut(key, wanted.from, wanted.to && form(wanted.to), writing.guards, lifetime, pattern)
    },
    options,
    writing.text,
  )
  const defaults = wanted.to && defaultsIn(wanted.to)
  const to = defaults === undefined ? wanted.to && writtenOf(first, wanted.to) : wanted.to
  const isWanted = (value: Uint8Array | undefined): boolean => {
    if (value === undefined || to === undefined) return value === to
    return defaults === undefined
      ? sameBytes(value, to)
      : !differsOutside(view.decode(key, value), view.decode(key, to), defaults.paths)
  }
  // Copy the expected bytes if they will be needed later, because a codec can reuse its output buffer at its next call.
  const from = view.isWeighed && wanted.from !== undefined ? copyOf(wanted.from) : wanted.from
  const submit = (operation: Uint8Array): Promise<Written> => submitWrite(writing, operation, budget, 'condPut')
  // Writes on the condition that the key has this version. A retry may carry a different `ifVersion`, so the write is
  // marked as an update. The server then deduplicates it by idempotency key instead of reporting IDEMPOTENCY_CONFLICT.
  const swap = (ifVersion: Index): Promise<Written> => {
    const conditions = { ifVersion, guards: writing.guards }
    const operation = to === undefined ? encodeDelete(key, conditions) : encodePut(key, to, conditions, lifetime)
    return submit(underKey(operation, options, writing.text, true))
  }
  let reply: Written
  try {
    reply = await submit(first)
  } catch (error) {
    const isReused = error instanceof CoppiceError && error.code === 'IDEMPOTENCY_CONFLICT'
    if (!isReused || from === undefined || exact) throw error
    const done = await swap(NO_VERSION)
    if (done.kind === 'ok' && isWanted(done.before?.value)) return { reply: done, written: to }
    throw error
  }
  while (reply.kind === 'mismatch' && reply.current !== undefined && from !== undefined && !exact) {
    if (!view.matches(key, reply.current.value, from, wanted.expected)) break
    reply = await swap(reply.current.version)
  }
  return { reply, written: to }
}
