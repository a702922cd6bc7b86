// The HTTP routes of the dashboard's key browser. Every query and change runs with the caller's token, so a caller can do
// here exactly what it can do with the library.
import { readPageRequest, type KeyAction, type KeyAnswers } from '@coppice/monitoring'
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import { HttpError, sendText, routesOf, type Call, type Route } from '@coppice/runtime/server'
import { isServer } from '@coppice/runtime/internal/helpers'
import type { Db } from '../client/db.ts'
import { earlier, head, history, list, readerOf, valueOf, type Read } from './key-queries.ts'
import { bytesIn, numberIn } from './parameters.ts'
import type { WithDb } from './viewer-db.ts'

/** A member that was paused may execute its copy of a change much later. */
const REQUEST_TTL = '1h' as const
const CHANGED = 'has been changed meanwhile'

export function keyRoutes(readAs: ReadAs, access: GroupAccess, withDb: WithDb): ReadonlyMap<string, Route> {
  const readerFor = ({ who, response }: Call): Read => {
    let hasLeft = false
    response.once('close', () => (hasLeft = true))
    return async (bytes) => {
      // Ends a search of the history.
      if (hasLeft) throw new HttpError(503, 'the caller has left')
      return readerOf(readAs, who)(bytes)
    }
  }
  const query = async (call: Call): Promise<KeyAnswers[keyof KeyAnswers]> => {
    const read = readerFor(call)
    const given = Object.fromEntries(call.url.searchParams)
    const key = bytesIn(given, 'key')
    switch (given['query']) {
      case 'rights':
        return rightsOf(call, access)
      case 'list':
        return list(read, key, bytesIn(given, 'start'))
      case 'head':
        return head(read, nonEmpty(key), (access.rightsOf(call.who)?.prefixes.length ?? 0) === 0)
      case 'value':
        return valueOf(read, nonEmpty(key), 'version' in given ? numberIn(given, 'version') : undefined)
      case 'history':
        return history(read, nonEmpty(key), numberIn(given, 'limit'), 'before' in given ? numberIn(given, 'before') : 0)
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
    sendText(call.response, await withDb(call.who, (db) => change(db, readerFor(call), key, given)))
  }
  return routesOf({ '/keys': query, '/keys/change': answerChange })
}

function rightsOf({ who }: Call, access: GroupAccess): KeyAnswers['rights'] {
  if (access.authMode() !== 'closed' || isServer(who)) return { scopes: ['read', 'write', 'lock'], prefixes: [] }
  const rights = access.rightsOf(who)
  if (rights === undefined) throw new HttpError(503, `${access.id} does not have the tokens of the group`)
  return rights
}

async function change(db: Db, read: Read, key: Uint8Array, given: Record<string, unknown>): Promise<string> {
  const ifVersion = numberIn(given, 'ifVersion')
  const put = async (value: Uint8Array): Promise<string> => {
    const { requestId } = given
    const once = typeof requestId === 'string' && {
      idempotencyKey: `dashboard ${requestId}`,
      idempotencyTtl: REQUEST_TTL,
    }
    const result = await db.kv.bytes.put(key, value, { ifVersion, ...(ifVersion > 0 && { ttl: 'keep' }), ...once })
    if (result.ok) return `Saved as version ${result.version}.`
    throw conflict(ifVersion === 0 ? 'already exists' : result.current ? CHANGED : 'has expired or was deleted')
  }
  switch (given['action'] as KeyAction['action']) {
    case 'put':
      return put(bytesIn(given, 'value', Infinity))
    case 'restore': {
      const saved = await put((await earlier(read, nonEmpty(key), numberIn(given, 'version'))).value)
      return ifVersion === 0 ? `${saved} The key is now permanent: it has no TTL, session or lease.` : saved
    }
    case 'delete': {
      const result = await db.kv.bytes.delete(key, { ifVersion })
      if (!result.ok && result.current !== undefined) throw conflict(CHANGED)
      return result.ok ? 'Deleted.' : 'The key has already expired or been deleted.'
    }
    case 'revoke':
      if (await db.releaseLock(key, { token: ifVersion })) return 'The lock was revoked.'
      throw new HttpError(409, 'That holder no longer has the lock.')
    default:
      throw new HttpError(400, 'action must be put, restore, delete or revoke')
  }
}

const conflict = (what: string): HttpError => new HttpError(409, `Nothing was changed, because the key ${what}.`)

/** A prefix may be empty, but a key may not. */
function nonEmpty(key: Uint8Array): Uint8Array {
  if (key.length === 0) throw new HttpError(400, 'key is empty')
  return key
}
