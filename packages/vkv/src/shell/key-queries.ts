// Answers the queries of the dashboard's key browser from this replica's own state, without a client.
import type { KeyAnswers } from '@coppice/monitoring'
import type { ReadAs } from '@coppice/replica/server'
import { sleep } from '@coppice/runtime'
import { HttpError, type CallerCredentials } from '@coppice/runtime/server'
import { childPages, type KeyPage } from '../client/kv/reads/children.ts'
import type { KeyVersion } from '../client/kv/reads/past.ts'
import { decodeKeySession } from '../core/native/key-session.ts'
import { decodeSession } from '../core/store/lifetimes/session-table.ts'
import { ID_BYTES, writeOrdered } from '../core/table/expiry-index.ts'
import { encodePastOfKey, QUERY_VERSIONS } from '../core/wire/queries/past-queries.ts'
import { decodePastStatus, readPage, readState } from '../core/wire/replies/past-replies.ts'
import {
  encodeEntry,
  encodeEntrySession,
  encodeRange,
  TABLE_KEYS,
  TABLE_SESSIONS,
  type KeySpan,
} from '../core/wire/queries/queries.ts'
import { decodeEntryReply, decodeRangeReply } from '../core/wire/replies/replies.ts'
import { decodeQuotas, encodeListQuotas } from '../core/wire/quotas.ts'
import { leaseText } from '../core/etcd/lease-text.ts'

const PAGE_ENTRIES = 50
const MAX_SHOWN_BYTES = 256 * 1024
const PREVIEW_BYTES = 120
/** The maximum number of versions in one answer. */
const MAX_VERSIONS = 640
const SLASH = Uint8Array.of(0x2f)

/** Runs a query with the caller's token. */
export type Read = (query: Uint8Array) => Promise<Uint8Array>

export function readerOf(readAs: ReadAs, who: CallerCredentials): Read {
  return async (query) => {
    const answer = await readAs(who, query)
    if ('status' in answer) throw new HttpError(answer.status, answer.words)
    return answer
  }
}

export async function head(read: Read, key: Uint8Array, mayListSessions: boolean): Promise<KeyAnswers['head']> {
  const found = decodeEntryReply(await read(encodeEntrySession(key)))
  const { version = 0, ttlMs } = found ?? {}
  const session = found && decodeKeySession(found.value)
  if (session === undefined) return { version, ttlMs, session: null }
  const lease = session.lease === 0n ? undefined : leaseText(session.lease)
  const name = mayListSessions ? await sessionName(read, session.id).catch(ignoreRefusal) : undefined
  return { version, ttlMs, session: { ...session, lease, name } }
}

/** For a query whose answer is optional. */
function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof HttpError)) throw error
}

async function sessionName(read: Read, id: number): Promise<string | undefined> {
  const prefix = new Uint8Array(ID_BYTES)
  writeOrdered(prefix, 0, id)
  const [entry] = decodeRangeReply(await read(encodeRange({ table: TABLE_SESSIONS, prefix, limit: 1 }))).entries
  return entry && Buffer.from(decodeSession(entry.key, entry.value).name).toString()
}

/** Returns the current value, or that of the version `wanted`. */
export async function valueOf(read: Read, key: Uint8Array, wanted?: number): Promise<KeyAnswers['value']> {
  const found = wanted === undefined ? decodeEntryReply(await read(encodeEntry(key))) : await earlier(read, key, wanted)
  const { version = 0, value = new Uint8Array() } = found ?? {}
  return { version, value: hexOf(value.subarray(0, MAX_SHOWN_BYTES)), size: value.length }
}

export async function list(read: Read, prefix: Uint8Array, start: Uint8Array): Promise<KeyAnswers['list']> {
  const readKeys = async (span: KeySpan): Promise<KeyPage> => {
    const query = encodeRange({ ...span, table: TABLE_KEYS, limit: PAGE_ENTRIES + 1, keysOnly: true })
    const { entries, more } = decodeRangeReply(await read(query))
    return { entries, next: more ? entries.at(-1)!.key : undefined }
  }
  const entries: KeyAnswers['list']['entries'] = []
  for await (const { children } of childPages(readKeys, { prefix, start }, SLASH)) {
    entries.push(...children.map(({ key, isFolder }) => ({ key: hexOf(key), isFolder })))
    if (entries.length > PAGE_ENTRIES) break
  }
  return {
    entries: entries.slice(0, PAGE_ENTRIES),
    next: entries[PAGE_ENTRIES]?.key,
    quotas: await quotasOver(read, prefix),
  }
}

async function quotasOver(read: Read, prefix: Uint8Array): Promise<KeyAnswers['list']['quotas']> {
  const hex = hexOf(prefix)
  const reply = await read(encodeListQuotas()).catch(ignoreRefusal)
  const quotas = (reply === undefined ? [] : decodeQuotas(reply))
    .map((quota) => ({ prefix: hexOf(quota.prefix), limit: quota.limit, used: quota.used }))
    .filter((quota) => hex.startsWith(quota.prefix) || (quota.prefix.startsWith(hex) && quota.used >= quota.limit))
  return quotas.length === 0 ? undefined : quotas
}

export async function history(
  read: Read,
  key: Uint8Array,
  limit: number,
  before: number,
): Promise<KeyAnswers['history']> {
  const versions = []
  for await (const { version, agoMs, value } of versionsOf(read, key, before)) {
    if (versions.length === Math.min(limit, MAX_VERSIONS)) return { versions, more: true }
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
export async function earlier(
  read: Read,
  key: Uint8Array,
  wanted: number,
): Promise<{ version: number; value: Uint8Array }> {
  for await (const { version, value } of versionsOf(read, key)) {
    if (version === wanted && value !== undefined) return { version, value }
    if (version <= wanted) break
  }
  throw new HttpError(410, `The history no longer has version ${wanted}.`)
}

/** Newest first. The replica searches its history in bounded steps, so a query is repeated until it has a result. */
async function* versionsOf(read: Read, key: Uint8Array, before = 0): AsyncGenerator<KeyVersion<Uint8Array>> {
  for (;;) {
    const status = decodePastStatus(await read(encodePastOfKey(QUERY_VERSIONS, key, before)))
    if (status.kind === 'looking') {
      await sleep(status.pauseMs ?? 0)
      continue
    }
    // The older versions have been compacted.
    if (status.kind !== 'ok') return
    const { r } = status
    const { now, entries, next } = readPage(r, () => ({ version: r.u53(), time: r.u53(), state: readState(r) }))
    for (const { version, time, state } of entries) {
      yield { version, value: state?.value, agoMs: time === 0 ? undefined : Math.max(0, now - time) }
      before = version
    }
    if (next === undefined) return
  }
}

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
