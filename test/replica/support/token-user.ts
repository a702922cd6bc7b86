// Connections of a closed cluster: an operator on a machine of it, and programs with tokens.
import { createHash } from 'node:crypto'
import type { Caller, ClientToReplica, ReplicaToClient, TokenChange } from '@coppice/protocol'
import { packed } from './clerk.ts'
import { addOp, readOp } from './counter-machine.ts'
import type { Setup } from './setup.ts'

type Created = Extract<TokenChange, { kind: 'create' }>

export const hashOf = (secret: string) => createHash('sha256').update(secret).digest('hex')
export const shown = (secret: string): Caller => ({ kind: 'token', hash: secret === '' ? '' : hashOf(secret) })

type Made = Partial<Extract<TokenChange, { kind: 'create' }>>

let connections = 1_000

/** One connection to each server. */
export class User {
  readonly received: { from: string; message: ReplicaToClient }[] = []
  /** The denials that answer no request. */
  readonly notices: ReplicaToClient[] = []
  readonly connection = ++connections
  readonly #s: Setup
  #asked = 0

  constructor(s: Setup, caller: Caller) {
    this.#s = s
    const before = s.c.onClient
    s.c.onClient = (from, connection, message) => {
      if (connection !== this.connection) before(from, connection, message)
      else if (message.kind === 'denied' && message.requestId === 0) this.notices.push(message)
      else this.received.push({ from, message })
    }
    s.c.shows(this.connection, caller)
  }

  say(at: string, message: ClientToReplica): void {
    this.#s.c.client(at, this.connection, message)
  }

  /** Says it, and waits for the next thing it hears; undefined: nothing comes. */
  ask(at: string, message: ClientToReplica, forMs = 3_500): ReplicaToClient | undefined {
    const from = this.received.length
    this.say(at, message)
    this.#s.c.run(forMs, () => this.received.length > from)
    return this.received[from]?.message
  }

  tokens(change: TokenChange | null, at = 'a') {
    return this.ask(at, { kind: 'tokens', requestId: ++this.#asked, change })
  }

  /** A token `id` whose secret is its id, for everything unless `made` says less. */
  create(id: string, made: Made = {}, at = 'a') {
    const all: Created['scopes'] = ['read', 'write', 'lock']
    const usual = { kind: 'create', id, hash: hashOf(id), scopes: all, prefixes: [], ttlMs: null, uses: null } as const
    return this.tokens({ ...usual, prefixes: [], ...made }, at)
  }

  revoke(id: string, at = 'a') {
    return this.tokens({ kind: 'revoke', id }, at)
  }

  register(at = 'a'): number {
    const nonce = new Uint8Array(16).fill(this.connection & 255, 0, 8).fill(this.connection >> 8, 8)
    const answer = this.ask(at, { kind: 'register', nonce })
    return answer?.kind === 'registered' ? answer.clerkId : 0
  }

  add(clerkId: number, requestId: number, key = 1, at = 'a') {
    const rest = { firstIncomplete: requestId, count: 1, ops: packed([addOp(key)]) }
    return this.ask(at, { kind: 'requests', clerkId, firstRequestId: requestId, ...rest })
  }

  read(at: string, key = 1, stale = false) {
    const rest = { minEpoch: 0, minIndex: 0, stale, count: 1, ops: packed([readOp(key)]) }
    return this.ask(at, { kind: 'reads', firstReadId: ++this.#asked, ...rest })
  }

  watch(at: string, from = 0, credit = 1_000_000): void {
    const watch = { watchId: 1, stream: 0, exact: false, topic: new Uint8Array(0), from, credit }
    this.say(at, { kind: 'watch', ...watch })
    this.#s.c.run(100)
  }
}

export const operator = (s: Setup) => new User(s, { kind: 'server' })
export const program = (s: Setup, secret: string) => new User(s, shown(secret))
