// Encodes the access tokens for snapshots and for the state hash (PROTOCOL 10). The encoding is split into pieces, each
// a JSON array. A group that has never had a token produces no pieces.
import { DecodeError, encodeUtf8 } from '@coppice/protocol'
import type { BytesPort, ClerkId, Index } from '@coppice/protocol'
import type { ClerkTable } from '../exactly-once.ts'
import type { Token } from './token.ts'
import type { TokenTable, TokenUse } from './token-table.ts'
import type { UsersItem } from './user-table.ts'

/** The number of clerks in one item. */
const CLERKS_IN_ITEM = 1_000

type Item =
  | UsersItem
  | { readonly token: Token }
  | { readonly used: number; readonly uses: readonly TokenUse[] }
  /** The token that owns each of these clerks. */
  | { readonly clerks: readonly (readonly [ClerkId, Index])[] }

/** An immutable capture of the tokens at one moment, which is read in pieces. */
export class TokenCapture {
  readonly #items: readonly Item[]
  readonly #bytes: BytesPort
  #next = 0

  constructor(tokens: TokenTable, clerks: ClerkTable, bytes: BytesPort) {
    this.#items = itemsOf(tokens, clerks)
    this.#bytes = bytes
  }

  /** The next piece of about `maxBytes`; undefined at the end. */
  next(maxBytes: number): Uint8Array | undefined {
    if (this.#next === this.#items.length) return undefined
    const texts: string[] = []
    for (let chars = 0; this.#next < this.#items.length && chars < maxBytes;) {
      const text = JSON.stringify(this.#items[this.#next++])
      texts.push(text)
      chars += text.length
    }
    return encodeUtf8(this.#bytes, `[${texts.join()}]`)
  }
}

/**
 * Loads one piece of the encoded tokens. The clerk table must have been loaded first. Throws a DecodeError if the piece
 * is malformed.
 */
export function loadTokens(piece: Uint8Array, tokens: TokenTable, clerks: ClerkTable, bytes: BytesPort): void {
  for (const item of itemsIn(bytes.utf8(piece, 0, piece.length))) {
    if ('token' in item) tokens.set(item.token)
    else if ('clerks' in item) {
      for (const [clerkId, token] of item.clerks) {
        const session = clerks.get(clerkId)
        if (session === undefined)
          throw new DecodeError(`a token in the snapshot refers to the unknown client session ${clerkId}`)
        session.token = token
      }
    } else if ('used' in item) {
      tokens.used = item.used
      tokens.uses = item.uses
    } else tokens.users.load(item)
  }
}

/**
 * Returns a hash of the tokens, which is equal on all members at the same index (I9). The hash is '' until the first
 * token is created.
 */
export function hashOfTokens(tokens: TokenTable, clerks: ClerkTable, bytes: BytesPort): string {
  const items = itemsOf(tokens, clerks)
  if (items.length === 0) return ''
  const all = encodeUtf8(bytes, JSON.stringify(items))
  return `-${bytes.crc32(all, 0, all.length).toString(16)}`
}

function itemsOf(tokens: TokenTable, clerks: ClerkTable): readonly Item[] {
  // If there are no tokens or users, no clerk is bound to one.
  if (tokens.size === 0 && tokens.users.version === 0) return []
  const owned: (readonly [ClerkId, Index])[] = []
  for (const { clerkId, token } of clerks.sessions()) if (token !== 0) owned.push([clerkId, token])
  owned.sort(([a], [b]) => a - b)
  const items: Item[] = [{ used: tokens.used, uses: tokens.uses }]
  for (const token of tokens.all()) items.push({ token })
  for (const item of tokens.users.items()) items.push(item)
  for (let i = 0; i < owned.length; i += CLERKS_IN_ITEM) items.push({ clerks: owned.slice(i, i + CLERKS_IN_ITEM) })
  return items
}

function itemsIn(text: string): readonly Item[] {
  try {
    return JSON.parse(text) as Item[]
  } catch (error) {
    throw new DecodeError(`the tokens in the snapshot cannot be read: ${(error as Error).message}`)
  }
}
