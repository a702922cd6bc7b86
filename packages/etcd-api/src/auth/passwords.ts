// Passwords. scrypt derives a user's login token from the password and a random salt, and the group stores only the salt
// and the token's SHA-256. Every member can therefore check a login token like any other token, and a backup holds
// neither passwords nor tokens.
import { createHmac, randomBytes, scrypt } from 'node:crypto'
import type { PasswordHash } from '@coppice/protocol'
import { loginToken, monotonicMs, tokenHash } from '@coppice/runtime'
import { CANCELED, invalidArgument, tooManyRequests } from '../errors.js'
import { pause, type Cancelable } from '../store/store.js'

/** The cost of `scrypt-14-8-1`. It takes 16 MiB. */
const SCRYPT_COST = { N: 2 ** 14, r: 8, p: 1 }
const KEY_BYTES = 32
/** A login with such a password still fits into the request of a caller without a token. */
const MAX_PASSWORD_BYTES = 1_024
/** A login fails after it has waited this long for its turn. */
const MAX_WAIT_MS = 10_000
const MAX_WAITING_IN_QUEUE = 4_096
const MAX_REMEMBERED = 10_000
/** Stands in for a user who does not exist, so that such a login takes as long as any other. */
const NO_PASSWORD = { salt: '', hash: '' }

interface Caller extends Cancelable {
  /** The caller's host and port. */
  readonly from: string
}

export async function hashPassword(user: string, password: string): Promise<PasswordHash> {
  if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
    throw invalidArgument(`the password of ${JSON.stringify(user)} is longer than ${MAX_PASSWORD_BYTES} bytes`)
  const salt = randomBytes(KEY_BYTES).toString('hex')
  return { kdf: 'scrypt-14-8-1', salt, hash: tokenHash(await deriveToken(user, password, salt)) }
}

/** Runs on Node's thread pool. */
function deriveToken(user: string, password: string, salt: string): Promise<string> {
  return new Promise((resolve, reject) =>
    scrypt(password, Buffer.from(salt, 'hex'), KEY_BYTES, SCRYPT_COST, (error, key) =>
      error === null ? resolve(loginToken(user, key)) : reject(error),
    ),
  )
}

/**
 * Hashes one password at a time, for at most half of the time. Each pair of a host and a user has a queue, and the queues
 * take turns, so a client that repeats a wrong password delays others by only one hash.
 */
export class Passwords {
  readonly #queues = new Map<string, (() => Promise<void>)[]>()
  /** The tokens of recent logins, by a keyed hash of salt and password. A fleet that shares a user then costs one hash. */
  readonly #remembered = new Map<string, string>()
  readonly #secret = randomBytes(KEY_BYTES)
  #nextHashAt = 0

  hash(caller: Caller, user: string, password: string): Promise<PasswordHash> {
    return this.#inTurn(caller, 'administrators', Infinity, () => this.#paced(() => hashPassword(user, password)))
  }

  /** Returns the user's login token, or undefined if the password is wrong. */
  verify(caller: Caller, user: string, password: string, stored: PasswordHash | null): Promise<string | undefined> {
    const { salt, hash } = stored ?? NO_PASSWORD
    // A remembered password waits for its turn too. Otherwise a quick answer would confirm a guess without any limit.
    return this.#inTurn(caller, `${caller.from.replace(/:\d+$/, '')} ${salt}`, MAX_WAIT_MS, async () => {
      const key = createHmac('sha256', this.#secret).update(`${salt} ${password}`).digest('base64')
      const token = this.#remembered.get(key) ?? (await this.#paced(() => deriveToken(user, password, salt)))
      if (tokenHash(token) !== hash) return undefined
      if (this.#remembered.size >= MAX_REMEMBERED) this.#remembered.delete(this.#remembered.keys().next().value!)
      this.#remembered.set(key, token)
      return token
    })
  }

  async #paced<T>(hash: () => Promise<T>): Promise<T> {
    await pause(Math.max(0, this.#nextHashAt - monotonicMs()))
    const startedAt = monotonicMs()
    const result = await hash()
    this.#nextHashAt = monotonicMs() + (monotonicMs() - startedAt)
    return result
  }

  #inTurn<T>(caller: Caller, name: string, maxWaitMs: number, work: () => Promise<T>): Promise<T> {
    const busy = (): Error => tooManyRequests('too many passwords are waiting to be checked')
    const deadline = monotonicMs() + maxWaitMs
    return new Promise((resolve, reject) => {
      const isIdle = this.#queues.size === 0
      const queue = this.#queues.get(name) ?? []
      if (queue.length >= MAX_WAITING_IN_QUEUE) throw busy()
      queue.push(async () => {
        if (caller.isCanceled) reject(CANCELED)
        else if (monotonicMs() > deadline) reject(busy())
        else await work().then(resolve, reject)
      })
      this.#queues.set(name, queue)
      if (isIdle) void this.#serveQueues()
    })
  }

  async #serveQueues(): Promise<void> {
    // The loop also visits the queues that are added meanwhile, or moved to the end.
    for (const [name, queue] of this.#queues) {
      await queue.shift()!()
      this.#queues.delete(name)
      if (queue.length > 0) this.#queues.set(name, queue)
    }
  }
}
