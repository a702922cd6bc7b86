// The HTTP routes of the dashboard's key browser. Every query and change runs with the caller's token, so a caller can do
// here exactly what it can do with the library. The page polls `list` and `head`, which the replica answers by itself.
import {
  isServer,
  readPageRequest,
  sendJson,
  sendText,
  type Call,
  type KeyAction,
  type KeyAnswers,
  type Route,
} from '@coppice/lookout'
import { CoppiceError, MAX_KEY_BYTES, type ErrorCode } from '@coppice/protocol'
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import { HttpError } from '@coppice/runtime/server'
import type { Db } from '../client/db.js'
import { encodeEntry, encodeRange, keyBehindPrefix, TABLE_KEYS } from '../core/wire/queries.js'
import { decodeEntryReply, decodeRangeReply } from '../core/wire/replies.js'

const PAGE_ENTRIES = 50
const MAX_SHOWN_BYTES = 256 * 1024
const PREVIEW_BYTES = 120
/** The page goes back this far in the history of a key. `coppice kv history` has no limit. */
const MAX_VERSIONS = 640
const TIMEOUT_MS = 30_000
const SLASH = 0x2f
const STATUS: Partial<Record<ErrorCode, number>> = { UNAUTHORIZED: 403, INVALID_ARGUMENT: 400, CONFLICT: 409 }

type Read = (query: Uint8Array) => Promise<Uint8Array>

export function keyRoutes(readAs: ReadAs, access: GroupAccess): ReadonlyMap<string, Route> {
  const query = async (call: Call): Promise<KeyAnswers[keyof KeyAnswers]> => {
    const read: Read = async (bytes) => {
      const answer = await readAs(call.who, bytes)
      if ('status' in answer) throw new HttpError(answer.status, answer.words)
      return answer
    }
    const given = Object.fromEntries(call.url.searchParams)
    const key = bytesIn(given, 'key')
    switch (given['query']) {
      case 'rights':
        return access.rightsOf(call.who) ?? { scopes: ['read', 'write', 'lock'], prefixes: [] }
      case 'list':
        return list(read, key, bytesIn(given, 'start'))
      case 'head': {
        const found = decodeEntryReply(await read(encodeEntry(key, true)))
        return { version: found?.version ?? 0, ttlMs: found?.ttlMs }
      }
      case 'value':
        return withDb(access, call, async (db) => {
          const found = await ('version' in given
            ? earlier(db, key, numberIn(given, 'version'))
            : db.kv.bytes.getEntry(key))
          const { version = 0, value = new Uint8Array() } = found ?? {}
          return { version, value: hexOf(value.subarray(0, MAX_SHOWN_BYTES)), size: value.length }
        })
      case 'history':
        return withDb(access, call, (db) => history(db, key, numberIn(given, 'limit')))
      default:
        throw new HttpError(400, 'query must be rights, list, head, value or history')
    }
  }
  const answerChange = async (call: Call): Promise<void> => {
    const given = await readPageRequest(call.request)
    const key = bytesIn(given, 'key')
    Object.assign(call.auditDetails ?? {}, {
      what: String(given['action']).slice(0, 16),
      ifVersion: numberIn(given, 'ifVersion'),
    })
    sendText(call.response, await withDb(access, call, (db) => change(db, key, given)))
  }
  return new Map<string, Route>([
    ['/keys', { for: 'readers', answer: async (call) => sendJson(call.response, await query(call)) }],
    ['/keys/change', { for: 'readers', method: 'POST', isPageAction: true, audit: 'key.change', answer: answerChange }],
  ])
}

/** Skips over each folder with a new query, so the cost of a page does not depend on the number of keys. */
async function list(read: Read, prefix: Uint8Array, start: Uint8Array): Promise<KeyAnswers['list']> {
  const entries: KeyAnswers['list']['entries'] = []
  for (;;) {
    const limit = PAGE_ENTRIES + 1 - entries.length
    const page = decodeRangeReply(await read(encodeRange({ table: TABLE_KEYS, prefix, start, limit, keysOnly: true })))
    let folder: Uint8Array | undefined
    for (const { key } of page.entries) {
      const slash = key.indexOf(SLASH, prefix.length)
      folder = slash < 0 ? undefined : key.subarray(0, slash + 1)
      if (entries.length === PAGE_ENTRIES) return { entries, next: hexOf(folder ?? key) }
      entries.push({ key: hexOf(folder ?? key), isFolder: folder !== undefined })
      if (folder !== undefined) break
    }
    if (folder === undefined) return { entries }
    start = keyBehindPrefix(folder)
  }
}

async function history(db: Db, key: Uint8Array, limit: number): Promise<KeyAnswers['history']> {
  const versions = []
  for await (const { version, agoMs, value } of db.kv.bytes.history(key)) {
    if (versions.length === Math.min(limit, MAX_VERSIONS)) return { versions, more: limit < MAX_VERSIONS }
    versions.push({ version, agoMs, value: value && hexOf(previewOf(value)) })
  }
  return { versions, more: false }
}

/** Does not cut within a character of UTF-8. */
function previewOf(value: Uint8Array): Uint8Array {
  let end = PREVIEW_BYTES
  while (end < PREVIEW_BYTES + 3 && ((value[end] ?? 0) & 0xc0) === 0x80) end++
  return value.subarray(0, end)
}

/** A read `at` the version would fail for a value that was written long ago and replaced recently. */
async function earlier(db: Db, key: Uint8Array, wanted: number): Promise<{ version: number; value: Uint8Array }> {
  for await (const { version, value } of db.kv.bytes.history(key)) {
    if (version === wanted && value !== undefined) return { version, value }
    if (version <= wanted) break
  }
  throw new HttpError(410, `The history no longer has version ${wanted}.`)
}

async function change(db: Db, key: Uint8Array, given: Record<string, unknown>): Promise<string> {
  const ifVersion = numberIn(given, 'ifVersion')
  const conflict = new HttpError(409, 'Nothing was changed, because another client has changed the key meanwhile.')
  const put = async (value: Uint8Array): Promise<string> => {
    const result = await db.kv.bytes.put(key, value, { ifVersion, ttl: 'keep' })
    if (!result.ok) throw conflict
    return `Saved as version ${result.version}.`
  }
  switch (given['action'] as KeyAction['action']) {
    case 'put':
      return put(bytesIn(given, 'value', Infinity))
    case 'restore':
      return put((await earlier(db, key, numberIn(given, 'version'))).value)
    case 'delete':
      if (!(await db.kv.bytes.delete(key, { ifVersion })).ok) throw conflict
      return 'Deleted.'
    case 'revoke':
      if (await db.releaseLock(key, { token: ifVersion })) return 'The lock was revoked.'
      throw new HttpError(409, 'That holder no longer has the lock.')
    default:
      throw new HttpError(400, 'action must be put, restore, delete or revoke')
  }
}

async function withDb<T>(access: GroupAccess, { who, response }: Call, work: (db: Db) => Promise<T>): Promise<T> {
  const { open } = await import('../index.js')
  let db: Db | undefined
  try {
    const options = { group: access.group, token: who.token, timeout: TIMEOUT_MS }
    db = open(access.configServers(), options, isServer(who) ? access.dialAsServer : access.dial)
    // Ends a search of the history whose caller has left.
    response.once('close', () => void db?.close())
    return await work(db)
  } catch (error) {
    if (!(error instanceof CoppiceError)) throw error
    const doubt = error.outcome === 'unknown' ? ' (it may or may not have taken effect)' : ''
    throw new HttpError(STATUS[error.code] ?? 502, error.message + doubt)
  } finally {
    await db?.close()
  }
}

function bytesIn(given: Record<string, unknown>, name: string, maxBytes = MAX_KEY_BYTES): Buffer {
  const hex = given[name]
  if (typeof hex !== 'string' || hex.length % 2 !== 0 || /[^\da-f]/.test(hex))
    throw new HttpError(400, `${name} must be bytes in hexadecimal`)
  if (hex.length / 2 > maxBytes) throw new HttpError(400, `${name} is longer than ${maxBytes} bytes`)
  return Buffer.from(hex, 'hex')
}

function numberIn(given: Record<string, unknown>, name: string): number {
  if (/^\d{1,16}$/.test(String(given[name]))) return Number(given[name])
  throw new HttpError(400, `${name} must be an integer of at least 0`)
}

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
