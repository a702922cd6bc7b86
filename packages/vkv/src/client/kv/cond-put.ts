// condPut: the store compares bytes. When they differ, the client looks whether they mean the same
// to its codec, and if so it exchanges the value under the version at which it found it.
import { CoppiceError, copyOf, type Index } from '@coppice/protocol'
import { sameBytes } from '../../core/table/compare-bytes.js'
import { encodeCondPut, encodeDelete, encodePut } from '../../core/wire/operations.js'
import type { Budget } from '../calls/budget.js'
import type { View } from '../values/view.js'
import type { PutOptions } from './kv-types.js'
import { submitWrite, writtenOf, type Written, type Writing } from './submit-write.js'
import { lifetimeOf, NO_VERSION, underKey } from './write-options.js'

/**
 * What it came to, and the value as it was written: the caller may have written over its own bytes
 * since.
 */
export interface Exchanged {
  readonly reply: Written
  readonly written: Uint8Array | undefined
}

/**
 * `from`: undefined: the key is to be missing. `to`: undefined: it is to be deleted. `exact`: the
 * bytes were given, and nothing else equals them.
 */
export interface Exchange {
  readonly key: Uint8Array
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
  readonly exact: boolean
}

/** Errors: those of any write. */
export async function exchange<K, V>(
  writing: Writing,
  view: View<K, V>,
  wanted: Exchange,
  options: PutOptions,
  budget: Budget,
): Promise<Exchanged> {
  const { key, exact } = wanted
  const lifetime = lifetimeOf(options)
  const first = encodeCondPut(key, wanted.from, wanted.to, writing.guards, lifetime)
  const to = wanted.to && writtenOf(first, wanted.to)
  // What a codec has made may be written over when it is used again.
  const from = view.isWeighed && wanted.from !== undefined ? copyOf(wanted.from) : wanted.from
  const submit = (operation: Uint8Array): Promise<Written> => submitWrite(writing, operation, budget, 'condPut')
  // Under an idempotency key this is an update: its repetition finds another version, and is the
  // same all the same.
  const swap = (ifVersion: Index): Promise<Written> => {
    const conditions = { ifVersion, guards: writing.guards }
    const operation = to === undefined ? encodeDelete(key, conditions) : encodePut(key, to, conditions, lifetime)
    return submit(underKey(operation, options, writing.text, true))
  }
  let reply: Written
  try {
    reply = await submit(underKey(first, options, writing.text))
  } catch (error) {
    const isReused = error instanceof CoppiceError && error.code === 'IDEMPOTENCY_CONFLICT'
    if (!isReused || from === undefined || exact) throw error
    const done = await swap(NO_VERSION)
    if (done.kind === 'ok' && isValue(done.before, to)) return { reply: done, written: to }
    throw error
  }
  while (reply.kind === 'mismatch' && reply.current !== undefined && from !== undefined && !exact) {
    if (!view.means(reply.current.value, from)) break
    reply = await swap(reply.current.version)
  }
  return { reply, written: to }
}

function isValue(before: { readonly value: Uint8Array | undefined } | undefined, to: Uint8Array | undefined): boolean {
  const value = before?.value
  return value === undefined || to === undefined ? value === to : sameBytes(value, to)
}
