// Compare-and-swap by value. The store compares bytes. If the stored bytes differ from the expected ones, the client
// checks whether its codec considers the two values equal. If it does, the client repeats the write, this time on the
// condition that the key still has the version that the store reported.
import { CoppiceError, copyOf, type Index } from '@coppice/protocol'
import { sameBytes } from '../../../core/table/compare-bytes.js'
import { encodeCondPut, encodeDelete, encodePut } from '../../../core/wire/operations/operations.js'
import { encodeGet } from '../../../core/wire/queries/queries.js'
import { decodeGetReply, WRITE_OK } from '../../../core/wire/replies/replies.js'
import type { Budget } from '../../calls/budget.js'
import { defaultsIn, lacksDefaults, ownEncoding } from '../../values/filled-defaults.js'
import { differsOutside } from '../../values/same-value.js'
import type { View } from '../../values/view.js'
import { keyedWrite, type Encoder } from './keyed-write.js'
import type { PutOptions } from '../kv-types.js'
import { inReservedPlace } from './reserved-place.js'
import { submitWrite, writtenOf, type Written, type Writing } from './submit-write.js'
import { lifetimeOf, NO_VERSION, ownOptions, underKey } from './write-options.js'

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
export function exchange<K, V>(
  writing: Writing,
  view: View<K, V>,
  wanted: Exchange,
  options: PutOptions,
  budget: Budget,
): Promise<Exchanged> {
  const { key, from } = wanted
  if (from === undefined || !lacksDefaults(from)) return compareAndSwap(writing, view, wanted, options, budget)
  // The stored bytes have a default or marks that `from` lacks, so they are read first. Earlier releases sent such a write
  // as one operation, so programs rely on its order.
  const owned = { ...wanted, to: wanted.to && ownEncoding(wanted.to) }
  const ownedOptions = ownOptions(options)
  return inReservedPlace(writing.clerk, budget, {
    what: 'condPut',
    operation: encodeDelete(key, { guards: [] }),
    hasNoEffect: ([status]) => status !== WRITE_OK,
    async run() {
      const stored = decodeGetReply(await writing.clerk.read(encodeGet(key), budget.next('condPut')))?.value
      const isEqual = stored !== undefined && view.matches(key, stored, from, wanted.expected)
      return compareAndSwap(writing, view, owned, ownedOptions, budget, isEqual ? stored : undefined)
    },
  })
}

/** `stored` is the key's value, if the client has read it and found it equal to the expected one. */
async function compareAndSwap<K, V>(
  writing: Writing,
  view: View<K, V>,
  wanted: Exchange,
  options: PutOptions,
  budget: Budget,
  stored?: Uint8Array,
): Promise<Exchanged> {
  const { key, exact } = wanted
  const lifetime = lifetimeOf(options)
  const expecting =
    (expected: Uint8Array | undefined): Encoder =>
    (form) =>
      encodeCondPut(key, expected, wanted.to && form(wanted.to), writing.guards, lifetime)
  const given = expecting(wanted.from)
  const first = keyedWrite(stored ? expecting(stored) : given, options, writing.text, { given, older: given })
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
