// The options that each call knows. If a misspelt `ttl` were ignored, a key that should expire would stay forever.
import { checkOptions as checkNames } from '@coppice/protocol'
import { checkFunction, invalid, kindOf } from '../values/codecs.ts'

const CALL = ['signal', 'timeout']
const READ = [...CALL, 'consistency', 'from']
const SPAN = ['prefix', 'start', 'after', 'end', 'through']
const LOCK = [...CALL, 'ttl', 'wait']
const LIFETIME = ['ttl', 'session']
const ONCE = ['idempotencyKey', 'idempotencyTtl', 'ordered']

/** Options of each kind of call. */
export const KNOWN = {
  call: new Set(CALL),
  read: new Set(READ),
  readMany: new Set([...READ, 'onInvalid']),
  get: new Set([...READ, 'at']),
  put: new Set([...CALL, ...LIFETIME, ...ONCE, 'ifVersion', 'ifAbsent']),
  delete: new Set([...CALL, ...ONCE, 'ifVersion']),
  update: new Set([...CALL, ...LIFETIME, ...ONCE]),
  increment: new Set([...CALL, ...ONCE, 'ttl']),
  write: new Set([...CALL, 'ordered']),
  count: new Set([...READ, ...SPAN]),
  deleteRange: new Set([...CALL, ...SPAN, 'ordered']),
  range: new Set([...READ, ...SPAN, 'limit', 'reverse', 'pageSize', 'at', 'onInvalid']),
  children: new Set([...READ, ...SPAN, 'limit', 'reverse', 'pageSize', 'at', 'separator']),
  changed: new Set([...READ, ...SPAN, 'since', 'onInvalid']),
  step: new Set(LIFETIME),
  entry: new Set(['key', 'value', ...LIFETIME]),
  span: new Set(SPAN),
  scan: new Set([...SPAN, 'limit', 'reverse', 'pageSize', 'onInvalid']),
  commit: new Set([...CALL, ...ONCE]),
  merge: new Set([...CALL, ...ONCE]),
  edit: new Set([
    'key',
    'type',
    'typeVersion',
    'accept',
    'lca',
    'incoming',
    'ifVersion',
    'lineage',
    'migrates',
    'sender',
  ]),
  getMergeable: new Set([...READ, 'since', 'whole']),
  watch: new Set([...CALL, 'from', 'exact', 'consistency', 'withoutValues', 'onInvalid']),
  lock: new Set([...LOCK, 'owner', 'token', 'suspend']),
  withLocks: new Set([...LOCK, 'owner']),
  releaseLock: new Set([...CALL, 'token']),
  elect: new Set([...LOCK, 'value', 'suspend']),
  campaign: new Set(['signal', 'ttl', 'value', 'suspend']),
  session: new Set([...CALL, 'ttl', 'name', 'suspend']),
  locks: new Set([...CALL, 'prefix', 'semaphores', 'waiting']),
  mirror: new Set([...CALL, 'onInvalid']),
  register: new Set([...CALL, 'ttl', 'suspend']),
  semaphore: new Set(['limit']),
  acquire: new Set([...LOCK, 'owner', 'weight', 'suspend']),
  typed: new Set(['prefix', 'exact']),
  bank: new Set(['lockTtl', 'crashPoint']),
  cached: new Set(['lease', 'max', 'of']),
} as const
// Every call that can time out can also fail fast.
for (const names of Object.values(KNOWN)) if (names.has('timeout')) names.add('failFast')

/** The conditions, bounds and amounts, which an undefined value would remove, with what their callers may have meant. */
const NARROWING: ReadonlyMap<string, string> = new Map([
  ['ifVersion', 'a version, which is 0 for a missing key'],
  ['ifAbsent', 'true or false'],
  ['prefix', "a prefix, which is '' for all keys"],
  ['start', "a key, or '' to begin at the first key"],
  ['after', 'a key'],
  ['end', 'a key'],
  ['through', 'a key'],
  ['token', 'a fencing token'],
  ['weight', 'an integer of at least 1'],
])

/** Throws INVALID_ARGUMENT for an unknown option, and for a condition or a bound that is present but undefined. */
export function checkOptions(options: object | undefined, known: ReadonlySet<string>, what: string): void {
  if (options === undefined) return
  checkNames(options, known, what, NARROWING)
  const { onInvalid, suspend } = options as { readonly onInvalid?: unknown; readonly suspend?: unknown }
  if (onInvalid !== undefined) checkFunction(onInvalid, 'onInvalid')
  if (suspend !== undefined && typeof suspend !== 'boolean')
    throw invalid(`${what}: suspend must be true or false, not ${kindOf(suspend)}`)
}

/**
 * Throws INVALID_ARGUMENT if a step of a transaction that has no options is given any, such as the `ifVersion` of the call
 * with the same name. The index that `map` passes is not an option.
 */
export function checkNoOptions(options: unknown, what: string): void {
  const [name] = typeof options === 'object' ? Object.keys(options ?? {}) : []
  if (name !== undefined) throw invalid(`${what}: unknown option "${name}"; in a transaction, this step has no options`)
}
