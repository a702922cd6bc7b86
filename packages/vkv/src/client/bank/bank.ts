// Transfers money between accounts, using plain operations, locks and an intent record (PROTOCOL 9; Grove §6.3). If a
// client crashes at any step, the next client that finds the expired lock finishes or undoes the transfer. No money is
// created or lost.
import { CoppiceError, utf8Of, type Index, type Duration } from '@coppice/protocol'
import { drainOf, type ClerkLike } from '@coppice/clerk/core'
import { BANK_LOCK_PREFIX } from '../../core/store/locks/lock-record.ts'
import { encodeGetMany } from '../../core/wire/queries/queries.ts'
import { decodeManyReply } from '../../core/wire/replies/replies.ts'
import {
  ACCOUNT_PREFIX,
  bankError,
  INTENT_PREFIX,
  parseBalance,
  type Audit,
  type CrashPoint,
  type Intent,
  type TransferResult,
} from './bank-records.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { textKv, type Kv, type KvEntry } from '../kv/kv.ts'
import type { HeldLock } from '../locks/lock.ts'
import { giveBackUnused } from '../locks/admission.ts'
import { acquireLocks } from '../locks/several-locks.ts'
import type { KvPorts } from '../ports.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import { isIntegerFrom } from '../values/integers.ts'

/** Options of a bank. */
export interface BankOptions {
  /** The ttl of the locks, which is how long a crashed client's transfer blocks its accounts. Default 5 s. */
  readonly lockTtl?: Duration | undefined
  /** Called between the steps of a transfer; a test kills its client here. */
  readonly crashPoint?: ((point: CrashPoint) => void | Promise<void>) | undefined
}

/** Locks held together, in the order of their accounts. */
interface Locked {
  readonly locks: readonly HeldLock[]
  readonly recovered: number
}

/**
 * Bank accounts that are kept in the store. If a client crashes during a transfer, the next client that locks one of
 * the two accounts finishes or undoes the transfer.
 */
export class Bank {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #kv: Kv
  readonly #options: BankOptions

  /** @internal */
  constructor(clerk: ClerkLike, ports: KvPorts, options: BankOptions = {}) {
    this.#clerk = clerk
    this.#ports = ports
    this.#kv = textKv(clerk, ports)
    this.#options = options
  }

  /** Opens an account. Returns false, and leaves the balance unchanged, if the account already exists. */
  async open(account: string, balance: number, options?: Options): Promise<boolean> {
    if (account === '') throw bankError('an account needs a name', 'INVALID_ARGUMENT')
    if (!isIntegerFrom(0, balance)) {
      throw bankError(`the balance must be an integer of at least 0, not ${balance}`, 'INVALID_ARGUMENT')
    }
    return (await this.#kv.put(ACCOUNT_PREFIX + account, String(balance), { ...options, ifVersion: 0 })).ok
  }

  /**
   * Returns the balance of an account, or undefined if the account does not exist. While a transfer is in progress, the
   * transferred amount may be in neither account.
   */
  async balance(account: string, options?: Options): Promise<number | undefined> {
    const value = await this.#kv.get(ACCOUNT_PREFIX + account, options)
    return value === undefined ? undefined : parseBalance(account, value)
  }

  /** Names of all accounts, in byte order. */
  async accounts(options?: Options): Promise<string[]> {
    const names: string[] = []
    for await (const key of this.#kv.keys({ ...options, prefix: ACCOUNT_PREFIX })) {
      names.push(key.slice(ACCOUNT_PREFIX.length))
    }
    return names
  }

  /**
   * Moves money from `source` to `target`. Errors: INVALID_ARGUMENT, NOT_FOUND (unknown account), and those of any
   * call. The outcome `unknown` means that the transfer was interrupted. The next client that locks one of the two
   * accounts then finishes or undoes the transfer.
   */
  async transfer(source: string, target: string, amount: number, options?: Options): Promise<TransferResult> {
    checkOptions(options, KNOWN.call, 'transfer')
    if (source === target) throw bankError('source and target are the same account', 'INVALID_ARGUMENT')
    if (!isIntegerFrom(1, amount)) {
      throw bankError(`the amount must be a positive integer, not ${amount}`, 'INVALID_ARGUMENT')
    }
    const budget = new Budget(this.#clerk, this.#ports, options)
    const drain = drainOf(this.#clerk)
    drain.admit('transfer')
    return drain.run(() => this.#transfer(source, target, amount, budget))
  }

  async #transfer(source: string, target: string, amount: number, budget: Budget): Promise<TransferResult> {
    const { locks } = await this.#lockAll([source, target], budget, (count) =>
      this.#reach(count === 1 ? 'after first lock' : 'after second lock'),
    )
    // Set once the transfer starts writing. From then on a failure abandons the locks instead of releasing them. An
    // abandoned lock tells its next holder to look for the record of an interrupted transfer.
    let begun = false
    try {
      const kv = this.#kv.guarded(locks.map((lock) => lock.guard))
      const [from, to] = await this.#entries([source, target], budget)
      const fromBalance = parseBalance(source, from.value)
      const toBalance = parseBalance(target, to.value)
      if (fromBalance < amount) {
        await this.#release(locks, budget)
        return { ok: false, reason: 'insufficient funds', balance: fromBalance }
      }
      if (!Number.isSafeInteger(toBalance + amount)) {
        throw bankError(
          `account ${JSON.stringify(target)} cannot hold ${amount} more: the balance would be too large`,
          'INVALID_ARGUMENT',
        )
      }
      const intent: Intent = {
        source,
        target,
        amount,
        sourceBalance: fromBalance,
        sourceVersion: from.version,
        targetVersion: to.version,
      }
      begun = true
      // Each of the four writes carries both fencing tokens, so a client that was paused until its locks expired cannot
      // take the next step.
      await this.#write(kv, INTENT_PREFIX + source, JSON.stringify(intent), 0, budget)
      await this.#reach('after intent')
      await this.#write(kv, ACCOUNT_PREFIX + source, String(fromBalance - amount), from.version, budget)
      await this.#reach('after debit')
      await this.#write(kv, ACCOUNT_PREFIX + target, String(toBalance + amount), to.version, budget)
      await this.#reach('after credit')
      await kv.delete(INTENT_PREFIX + source, budget.rest('transfer'))
      begun = false
      await this.#reach('after intent delete')
      // The money has moved, so a failed release must not fail the transfer. A lock that could not be released expires.
      await this.#release([locks[1]!], budget).catch(() => undefined)
      await this.#reach('after first release')
      await this.#release([locks[0]!], budget).catch(() => undefined)
      return { ok: true, sourceBalance: fromBalance - amount, targetBalance: toBalance + amount }
    } catch (error) {
      // Give up the locks in the background, so that the caller gets the error at once. If giving up a lock fails, the
      // lock expires.
      for (const lock of locks) void (begun ? lock.abandon() : lock.release()).catch(() => undefined)
      throw begun ? interrupted(error) : error
    }
  }

  /**
   * Finishes or undoes every transfer whose client has crashed, and waits for the other transfers to end. Returns the
   * number of transfers that were finished or undone.
   */
  async recover(options?: Options): Promise<number> {
    checkOptions(options, KNOWN.call, 'recover')
    const budget = new Budget(this.#clerk, this.#ports, options)
    let recovered = 0
    for (const { intent } of await this.#intents(budget)) {
      if (await this.#recoverPair([intent.source, intent.target], budget)) recovered++
    }
    return recovered
  }

  /**
   * Returns the sum of all balances at one index. Waits for transfers that are in progress, and finishes interrupted
   * ones.
   */
  async audit(options: Options = {}): Promise<Audit> {
    checkOptions(options, KNOWN.call, 'audit')
    const budget = new Budget(this.#clerk, this.#ports, { ...options, timeout: options.timeout ?? '60s' })
    let recovered = 0
    for (;;) {
      const accounts = await this.accounts(budget.rest('audit'))
      const locked = await this.#lockAll(accounts, budget)
      recovered += locked.recovered
      try {
        const keys = accounts.map((account) => utf8Of(ACCOUNT_PREFIX + account, 'account', this.#ports.text))
        const guards = locked.locks.map((lock) => lock.guard)
        const reply = decodeManyReply(await this.#clerk.read(encodeGetMany(keys, guards), budget.next('audit')))
        // A lock was lost meanwhile, so the balances do not form a consistent total.
        if (reply.kind === 'fenced') continue
        if (reply.entries.length < keys.length) throw bankError('there are too many accounts for one audit', 'CONFLICT')
        let total = 0
        reply.entries.forEach((found, i) => {
          if (found !== undefined) total += parseBalance(accounts[i]!, this.#ports.text.decode(found.value))
        })
        return { total, accounts: accounts.length, recovered }
      } finally {
        await this.#release(locked.locks, budget).catch(() => undefined)
      }
    }
  }

  /**
   * Acquires the locks of the accounts, as `withLocks` does. If a lock had expired, a transfer may have been
   * interrupted. This method then gives up all locks, because those of that transfer must be acquired in sorted order
   * too. It recovers the transfer, and starts again.
   */
  async #lockAll(
    accounts: readonly string[],
    budget: Budget,
    onLocked?: (count: number) => Promise<void>,
  ): Promise<Locked> {
    for (let recovered = 0; ;) {
      const locks = await this.#lock(accounts, budget, onLocked)
      const suspects = accounts.filter((_, i) => locks[i]!.taken !== 'free')
      let stranded: Intent | undefined
      try {
        const intents = suspects.length === 0 ? [] : await this.#intents(budget)
        stranded = intents.find(({ intent }) => suspects.some((account) => names(intent, account)))?.intent
      } catch (error) {
        giveBackUnused(locks)
        throw error
      }
      if (stranded === undefined) return { locks, recovered }
      giveBackUnused(locks)
      if (await this.#recoverPair([stranded.source, stranded.target], budget)) recovered++
    }
  }

  /**
   * Recovers the interrupted transfer between two accounts. Returns false if there is none, or if another client has
   * recovered it.
   */
  async #recoverPair(pair: readonly [string, string], budget: Budget): Promise<boolean> {
    const locks = await this.#lock(pair, budget)
    let clean = false
    try {
      const found = (await this.#intents(budget)).filter(({ intent }) => pair.some((name) => names(intent, name)))
      const ours = found.find(({ intent }) => pair.every((name) => names(intent, name)))
      if (ours !== undefined) await this.#finish(ours.intent, ours.version, locks, budget)
      // An intent record (the record of a transfer in progress) that involves a third account means that another client
      // has crashed meanwhile. In that case the locks are abandoned instead of released, so that their next holder
      // recovers that transfer.
      clean = found.length === (ours === undefined ? 0 : 1)
      return ours !== undefined
    } finally {
      for (const lock of locks.reverse()) void (clean ? lock.release() : lock.abandon()).catch(() => undefined)
    }
  }

  /**
   * Finishes or undoes an interrupted transfer while both locks are held. The versions of the two accounts show how far
   * the transfer got. This method can safely be repeated after a crash, because the undo writes the balance stored in
   * the intent record, and that record is deleted last.
   */
  async #finish(intent: Intent, version: Index, locks: readonly HeldLock[], budget: Budget): Promise<void> {
    const kv = this.#kv.guarded(locks.map((lock) => lock.guard))
    const [from, to] = await this.#entries([intent.source, intent.target], budget)
    const credited = to.version !== intent.targetVersion
    const debited = from.version !== intent.sourceVersion
    if (!credited && debited) {
      await this.#write(kv, ACCOUNT_PREFIX + intent.source, String(intent.sourceBalance), from.version, budget)
    }
    await kv.delete(INTENT_PREFIX + intent.source, { ...budget.rest('recovery'), ifVersion: version })
  }

  async #intents(budget: Budget): Promise<{ intent: Intent; version: Index }[]> {
    const intents: { intent: Intent; version: Index }[] = []
    for await (const entry of this.#kv.range({ ...budget.rest('recovery'), prefix: INTENT_PREFIX })) {
      intents.push({ intent: JSON.parse(entry.value) as Intent, version: entry.version })
    }
    return intents
  }

  async #entries(
    accounts: readonly [string, string],
    budget: Budget,
  ): Promise<[KvEntry<string, string>, KvEntry<string, string>]> {
    const read = async (account: string): Promise<KvEntry<string, string>> => {
      const entry = await this.#kv.getEntry(ACCOUNT_PREFIX + account, budget.rest('bank'))
      if (entry === undefined) throw bankError(`account ${JSON.stringify(account)} is unknown`, 'NOT_FOUND')
      return entry
    }
    return Promise.all([read(accounts[0]), read(accounts[1])])
  }

  async #write(kv: Kv, key: string, value: string, ifVersion: Index, budget: Budget): Promise<void> {
    const written = await kv.put(key, value, { ...budget.rest('bank'), ifVersion })
    // No other client writes under these locks, unless it bypasses the bank.
    if (!written.ok) throw bankError(`${JSON.stringify(key)} was changed without its lock`, 'CONFLICT')
  }

  #lock(accounts: readonly string[], budget: Budget, onLocked?: (count: number) => Promise<void>): Promise<HeldLock[]> {
    const options = { ...budget.rest('bank'), ttl: this.#options.lockTtl ?? '5s' }
    const lockNames = accounts.map((account) => BANK_LOCK_PREFIX + account)
    return acquireLocks(this.#clerk, this.#ports, lockNames, options, onLocked)
  }

  /**
   * Releases all locks, even if the call's deadline has passed. The deadline limits only how long this method waits for
   * the replies.
   */
  async #release(locks: readonly HeldLock[], budget: Budget): Promise<void> {
    await budget.within(Promise.all([...locks].reverse().map((lock) => lock.release())), 'bank')
  }

  async #reach(point: CrashPoint): Promise<void> {
    await this.#options.crashPoint?.(point)
  }
}

function names(intent: Intent, account: string): boolean {
  return intent.source === account || intent.target === account
}

function interrupted(error: unknown): unknown {
  if (!(error instanceof CoppiceError)) return error
  const message = `transfer interrupted, it will be finished or undone: ${error.message}`
  const { code, attempts, epoch } = error
  const cause = code === 'ABORTED' ? error.cause : error
  return new CoppiceError(message, { code, outcome: 'unknown', attempts, epoch, cause })
}
