// Finds the values of the value files that a native operation reads (PROTOCOL 7 V3).
import { MAX_STORED_REPLY_BYTES } from '@coppice/protocol'
import { ValueNotLoaded, type NamedValue, type NeededValue } from '@coppice/replica'
import { MAX_LEASED_VALUE_BYTES } from '../store/cache-leases.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { Table } from '../table/table.ts'
import { LEASED_KEY_AT, OP_CACHE_LEASE } from '../wire/operations/cache-operations.ts'
import { OP_EXPIRE } from '../wire/operations/expire.ts'
import { jsonConditionsOf } from '../wire/operations/json-conditions.ts'
import { OP_MERGE } from '../wire/operations/merge-operations.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { OP_COND_PUT, OP_DELETE, OP_PUT, type ParsedOperation } from '../wire/operations/operations.ts'
import { STEP_GET } from '../wire/operations/step-cursor.ts'
import {
  OP_TXN,
  OP_TXN_TIMED,
  operandBytes,
  VALUE_EQUAL,
  VALUE_LIKE,
  VALUE_NOT_EQUAL,
  VALUE_NOT_LIKE,
} from '../wire/operations/txn-operations.ts'
import { firstFailed } from './apply-txn.ts'
import { longestMatch } from './replay/value-pattern.ts'
import { MAX_PARSED_BYTES } from './json/json-comparer.ts'

/** A merge reaches its limit of work before it has read more than this. */
const MAX_MERGED_BYTES = 256 * 1024 * 1024

/** Returns the values on which the operation's result may depend. For `isNext`, see `ValueTable.neededBy`. */
export function decidingValues(op: ParsedOperation, b: Uint8Array, store: KeyStore, isNext = false): NeededValue[] {
  const { keys, merges } = store
  switch (op.kind) {
    case OP_COND_PUT:
      if (!op.hasExpected) return []
      if (op.comparesJson) return jsonValues(op, b, keys)
      return (op.isPattern ? maybeLike : maybeEqual)(keys, b, op.keyStart, op.keyEnd, op.expectedStart, op.expectedEnd)
    case OP_TXN:
    case OP_TXN_TIMED:
      return isNext && succeeds(op.txn, b, store) !== undefined
        ? []
        : [...comparedValues(op, b, keys), ...jsonValues(op, b, keys)]
    case OP_EXPIRE:
      return storedAt(keys, b, op.keyStart, op.keyEnd)
    case OP_MERGE: {
      const edits = op.merge.edits.filter(({ keyStart, keyEnd }) => merges.has(b, keyStart, keyEnd))
      return upTo(
        MAX_MERGED_BYTES,
        edits.flatMap(({ keyStart, keyEnd }) => storedAt(keys, b, keyStart, keyEnd)),
      )
    }
    default:
      return []
  }
}

/** Returns the values that the operation's reply is likely to contain. */
export function returnedValues(op: ParsedOperation, b: Uint8Array, store: KeyStore, isNext: boolean): NamedValue[] {
  const { keys } = store
  switch (op.kind) {
    case OP_COND_PUT:
      return storedAt(keys, b, op.keyStart, op.keyEnd)
    case OP_PUT:
    case OP_DELETE:
      if (op.ifVersion < 0) return []
      return storedAt(keys, b, op.keyStart, op.keyEnd).filter(({ version }) => version !== op.ifVersion)
    case OP_TXN:
    case OP_TXN_TIMED:
      return valuesOfGets(op, b, store, isNext)
    case OP_CACHE_LEASE:
      return upTo(MAX_LEASED_VALUE_BYTES, storedAt(keys, b, op.keyStart + LEASED_KEY_AT, op.keyEnd))
    default:
      return []
  }
}

function comparedValues({ txn }: ParsedOperation, b: Uint8Array, keys: Table): NeededValue[] {
  const found: NeededValue[] = []
  for (let i = 0, at = txn.comparisonsAt; i < txn.comparisons; i++) {
    const relation = b[at]!
    const keyEnd = at + 3 + readU16(b, at + 1)
    const end = keyEnd + operandBytes(relation, b, keyEnd)
    if (relation === VALUE_EQUAL || relation === VALUE_NOT_EQUAL)
      found.push(...maybeEqual(keys, b, at + 3, keyEnd, keyEnd + 4, end))
    else if (relation === VALUE_LIKE || relation === VALUE_NOT_LIKE)
      found.push(...maybeLike(keys, b, at + 3, keyEnd, keyEnd + 4, end))
    at = end
  }
  return found
}

/** Returns the values that may have the compared bytes, and as many of the others as the store would parse. */
function jsonValues(op: ParsedOperation, b: Uint8Array, keys: Table): NeededValue[] {
  const [alike, others]: [NeededValue[], NamedValue[]] = [[], []]
  for (const { keyStart, keyEnd, start, end } of jsonConditionsOf(op, b)) {
    const [value] = maybeEqual(keys, b, keyStart, keyEnd, start, end)
    if (value !== undefined) alike.push(value)
    else others.push(...storedAt(keys, b, keyStart, keyEnd))
  }
  return [...alike, ...upTo(MAX_PARSED_BYTES, others)]
}

function valuesOfGets(
  { txn, onceStart, onceEnd }: ParsedOperation,
  b: Uint8Array,
  store: KeyStore,
  isNext: boolean,
): NamedValue[] {
  const { keys } = store
  const valuesOf = (branch: 'success' | 'failure'): NamedValue[] => {
    const found: NamedValue[] = []
    for (const steps = txn.stepsOf(branch); steps.next(b);)
      if (steps.kind === STEP_GET) found.push(...storedAt(keys, b, steps.keyStart, steps.keyEnd))
    return upTo(MAX_STORED_REPLY_BYTES, found)
  }
  const [success, failure] = [valuesOf('success'), valuesOf('failure')]
  const both = [...success, ...failure]
  // An idempotency key makes the reply a part of the state.
  const isSuccess = both.length === 0 || (onceEnd > onceStart && !isNext) ? undefined : succeeds(txn, b, store)
  if (isSuccess === undefined) return both
  return isSuccess ? success : failure
}

/** Returns undefined if the comparisons reach a value that cannot be read at once. */
function succeeds(txn: ParsedOperation['txn'], b: Uint8Array, store: KeyStore): boolean | undefined {
  try {
    return firstFailed(txn, b, store) === -1
  } catch (error) {
    if (error instanceof ValueNotLoaded) return undefined
    throw error
  }
}

/** Returns the key's stored value unless its length or its checksum shows that it differs from b[from, to). */
function maybeEqual(
  keys: Table,
  b: Uint8Array,
  keyStart: number,
  keyEnd: number,
  from: number,
  to: number,
): NeededValue[] {
  return storedAt(keys, b, keyStart, keyEnd)
    .filter((value) => value.length === to - from && keys.values!.matches(value, b, from))
    .map((value) => ({ ...value, operand: b.subarray(from, to) }))
}

/** Returns the key's stored value unless it is too long for the pattern in b[from, to). */
const maybeLike: typeof maybeEqual = (keys, b, keyStart, keyEnd, from, to) =>
  storedAt(keys, b, keyStart, keyEnd).filter(({ length }) => length <= longestMatch(to - from))

/** Returns the key's value if it is in the value files. */
function storedAt(keys: Table, b: Uint8Array, start: number, end: number): NamedValue[] {
  const handle = keys.find(b, start, end)
  const value = handle === 0 ? undefined : keys.namedValueOf(handle)
  return value === undefined ? [] : [value]
}

function upTo(maxBytes: number, values: readonly NamedValue[]): NamedValue[] {
  let bytes = 0
  return values.filter(({ length }) => {
    bytes += length
    return bytes <= maxBytes
  })
}
