// Passwords. scrypt derives a user's login token from the password and a random salt, and the group stores only the salt
// and the token's SHA-256. Every member can therefore check a login token like any other token, and a backup holds
// neither passwords nor tokens.
import { createHmac, randomBytes, scrypt } from 'node:crypto'
import type { PasswordHash } from '@coppice/protocol'
import { setNewest } from '@coppice/protocol'
import { loginToken, monotonicMs, sleep, tokenHash } from '@coppice/runtime'
import { CANCELED, invalidArgument, tooManyRequests } from '../errors.ts'
import { type Cancelable } from '../store/store.ts'

/** The cost of `scrypt-14-8-1`. It takes 16 MiB. */
const SCRYPT_COST = { N: 2 ** 14, r: 8, p: 1 }
const KEY_BYTES = 32
/** A login with such a password still fits into the request of a caller without a token. */
const MAX_PASSWORD_BYTES = 1_024
/** The logins of one user from one host that may wait. More are told to try again. */
const MAX_WAITING = 4_096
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
 * Hashes one password at a time. A login waits for as long as its caller does, and passes these queues:
 *
 * 1. That of its user and host. At its head, a password that has been hashed before is answered.
 * 2. If the last password in queue 1 was wrong, the queue of all such logins, which hashes for at most half of the time.
 * 3. That of its user, so that users take turns however many hosts each has.
 * 4. That of the hash function.
 *
 * Failing clients together thus delay the others by one hash at a time.
 */
export class Passwords {
  readonly #queues = new Queues()
  /** The tokens that passwords have yielded, by a keyed hash of the password. Wrong ones never displace right ones. */
  readonly #right = new Map<string, string>()
  readonly #wrong = new Map<string, string>()
  /** The queues of users and hosts whose last new password was wrong. */
  readonly #failing = new Map<string, true>()
  readonly #secret = randomBytes(KEY_BYTES)

  hash(caller: Caller, user: string, password: string): Promise<PasswordHash> {
    return this.#forAdministrator(caller, () => hashPassword(user, password))
  }

  /** Like `verify`, for an administrator, whose wrong passwords are no guesses. */
  async isCurrent(caller: Caller, user: string, password: string, { salt, hash }: PasswordHash): Promise<boolean> {
    return tokenHash(await this.#forAdministrator(caller, () => deriveToken(user, password, salt))) === hash
  }

  /** Returns the user's login token, or undefined if the password is wrong. */
  async verify(
    caller: Caller,
    user: string,
    password: string,
    stored: PasswordHash | null,
  ): Promise<string | undefined> {
    const { salt, hash } = stored ?? NO_PASSWORD
    const own = `host ${caller.from.replace(/:\d+$/, '')} ${salt}`
    if (this.#queues.lengthOf(own) >= MAX_WAITING) throw tooManyRequests('too many passwords are waiting to be checked')
    const key = createHmac('sha256', this.#secret)
      .update(JSON.stringify([user, salt, password]))
      .digest('base64')
    const known = (): string | undefined => this.#right.get(key) ?? this.#wrong.get(key)
    const derive = async (): Promise<string> => {
      const token = await deriveToken(user, password, salt)
      const isRight = tokenHash(token) === hash
      setNewest(isRight ? this.#right : this.#wrong, key, token, MAX_REMEMBERED)
      if (isRight) this.#failing.delete(own)
      else setNewest(this.#failing, own, true, MAX_REMEMBERED)
      return token
    }
    // The hash is computed even if the caller has left by then. Otherwise the lack of a quick answer would refute a guess
    // for free, and a caller with a short deadline would never get its turn.
    const token = await this.#queues.run(own, async () => {
      if (caller.isCanceled) throw CANCELED
      const inTurn = (work: () => Promise<string>): Promise<string> =>
        this.#queues.run(`user ${salt}`, async () => known() ?? this.#queues.run('hash', work))
      return known() ?? (this.#failing.has(own) ? this.#paced(inTurn, derive) : inTurn(derive))
    })
    return tokenHash(token) === hash ? token : undefined
  }

  /** Runs `hash` through `inTurn`, and then keeps the other failing logins waiting for as long as the hash has taken. */
  #paced(inTurn: (work: () => Promise<string>) => Promise<string>, hash: () => Promise<string>): Promise<string> {
    return this.#queues.run('failing', async () => {
      let startedAt = Infinity
      const token = await inTurn(() => {
        startedAt = monotonicMs()
        return hash()
      })
      await sleep(Math.max(0, monotonicMs() - startedAt))
      return token
    })
  }

  #forAdministrator<T>(caller: Caller, hash: () => Promise<T>): Promise<T> {
    return this.#queues.run('administrators', () =>
      caller.isCanceled ? Promise.reject(CANCELED) : this.#queues.run('hash', hash),
    )
  }
}

/** Named queues, each of which runs one task at a time, in order. */
class Queues {
  readonly #queues = new Map<string, { last: Promise<unknown>; length: number }>()

  lengthOf(name: string): number {
    return this.#queues.get(name)?.length ?? 0
  }

  run<T>(name: string, task: () => Promise<T>): Promise<T> {
    const queue = this.#queues.getOrInsert(name, { last: Promise.resolve(), length: 0 })
    queue.length++
    const result = queue.last.then(task)
    const leave = (): void => void (--queue.length === 0 && this.#queues.delete(name))
    queue.last = result.then(leave, leave)
    return result
  }
}
