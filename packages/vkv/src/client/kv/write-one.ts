// Writes or deletes one key, under the conditions that the caller has given.
import type { Index } from '@coppice/protocol'
import { encodeDelete, encodePut } from '../../core/wire/operations.js'
import type { Found } from '../../core/wire/replies.js'
import type { Budget } from '../calls/budget.js'
import { invalid } from '../values/codecs.js'
import type { View } from '../values/view.js'
import { isIntegerFrom } from '../values/integers.js'
import { keyedWrite } from './keyed-write.js'
import type {
  Conditional,
  ConditionalDelete,
  Deleted,
  DeleteOptions,
  KeyLike,
  KvEntry,
  WriteOptions,
  WrittenEntry,
} from './kv-types.js'
import { submitWrite, writtenOf, type Writing } from './submit-write.js'
import { lifetimeOf, underKey } from './write-options.js'

/** Writes one key. With a condition, the result reports whether the condition held. */
export async function putOne<K, V>(
  writing: Writing,
  view: View<K, V>,
  key: K | KeyLike,
  value: V | Uint8Array,
  options: WriteOptions,
  budget: Budget,
): Promise<WrittenEntry<K, V> | Conditional<K, V>> {
  const ifVersion = ifVersionOf(options)
  const bytes = view.key(key)
  const replaced = view.replaced(bytes, (version) => version === ifVersion)
  const encoded = view.value(bytes, value, 'value', replaced)
  const conditions = { ifVersion, guards: writing.guards }
  const operation = keyedWrite(
    (form) => encodePut(bytes, form(encoded), conditions, lifetimeOf(options)),
    options,
    writing.text,
  )
  const reply = await submitWrite(writing, operation, budget, 'put')
  if (reply.kind === 'mismatch') return mismatch(view, bytes, reply.current)
  const written = {
    key: view.userKey(bytes),
    value: value instanceof Uint8Array ? view.decode(bytes, writtenOf(operation, encoded), 'applied') : value,
    version: reply.version,
    next: reply.version + 1,
  }
  return ifVersion === undefined ? written : { ok: true, ...written }
}

/** Deletes one key. With a condition, the result reports whether the condition held. */
export async function deleteOne<K, V>(
  writing: Writing,
  view: View<K, V>,
  key: K | KeyLike,
  options: DeleteOptions,
  budget: Budget,
): Promise<Deleted | ConditionalDelete<K, V>> {
  const ifVersion = ifVersionOf(options)
  const bytes = view.key(key)
  const operation = underKey(encodeDelete(bytes, { ifVersion, guards: writing.guards }), options, writing.text)
  const reply = await submitWrite(writing, operation, budget, 'delete')
  if (reply.kind === 'mismatch') return mismatch(view, bytes, reply.current)
  const done = { existed: reply.existed, version: reply.version, next: reply.version + 1 }
  return ifVersion === undefined ? done : { ok: true, ...done }
}

/** The result of a write whose condition failed. */
export function mismatch<K, V>(
  view: View<K, V>,
  key: Uint8Array,
  current: Found | undefined,
): { readonly ok: false; readonly current: KvEntry<K, V> | undefined } {
  return { ok: false, current: current === undefined ? undefined : view.entry(key, current) }
}

/** Throws INVALID_ARGUMENT. */
function ifVersionOf({ ifVersion, ifAbsent }: WriteOptions): Index | undefined {
  if (ifVersion !== undefined && !isIntegerFrom(0, ifVersion))
    throw invalid(`ifVersion must be a version (an integer of at least 0), not ${JSON.stringify(ifVersion)}`)
  if (ifAbsent !== undefined && typeof ifAbsent !== 'boolean')
    throw invalid(`ifAbsent must be true or false, not ${JSON.stringify(ifAbsent)}`)
  if (ifAbsent !== true) return ifVersion
  if (ifVersion !== undefined && ifVersion !== 0)
    throw invalid(
      `ifAbsent requires the key to be missing, but ifVersion requires version ${ifVersion}; give only one of them`,
    )
  return 0
}
