// Leader election. The holder of the lock with the election's name is the leader, and the lock carries the leader's
// value. Candidates wait in the lock's queue.
import { whenAborted, type AbortSignalLike, type Index } from '@coppice/protocol'
import { drainOf, endOfLateLoop, type ClerkLike } from '@coppice/clerk/core'
import { plainAbort } from '../calls/abort.ts'
import { aborted, type Options } from '../calls/budget.ts'
import type { HoldState } from '../calls/hold.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { Kv } from '../kv/kv.ts'
import type { KvPorts } from '../ports.ts'
import { textBytes } from '../values/codecs.ts'
import { giveBackUnused } from './admission.ts'
import { acquireLock, type HeldLock, type LockOptions } from './lock.ts'
import { hasCode } from './wait-rules.ts'

/** Options of `elect`. */
export interface ElectOptions extends LockOptions {
  /** The value that observers of the election see for this leader, up to 1 KiB. */
  readonly value?: string | undefined
}

/** Options of `campaign`. */
export type CampaignOptions = Pick<ElectOptions, 'signal' | 'ttl' | 'value' | 'suspend'>

/** A leadership that this process has won. It ends with `resign`, or is lost like a lock. */
export class Leadership {
  readonly lock: HeldLock
  readonly #ports: KvPorts

  /** @internal */
  constructor(lock: HeldLock, ports: KvPorts) {
    this.lock = lock
    this.#ports = ports
  }

  /** The fencing token, which increases from leader to leader. */
  get token(): Index {
    return this.lock.token
  }
  /**
   * Aborted when the leadership ends or is lost. If the leadership is lost, the signal is aborted before any other
   * client can become the leader. A suspension aborts the signal too, and a resumed leadership has a new one.
   * `db.drain()` aborts it while the leadership lasts, so that the leader can finish and resign.
   */
  get signal(): AbortSignalLike {
    return this.lock.signal
  }
  /** A view of the store whose writes the server rejects with FENCED once another client is the leader. */
  get kv(): Kv {
    return this.lock.kv
  }

  /** `held`, `ended`, or with the option `suspend` also `suspended`. Reading it checks the clock. */
  get state(): HoldState {
    return this.lock.state
  }

  /** Calls `listener` with each new state. Returns a function that ends the calls. */
  onState(listener: (state: HoldState) => void): () => void {
    return this.lock.onState(listener)
  }

  /** Changes what observers read about this leader. */
  async proclaim(value: string, options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'proclaim')
    return this.lock.say(textBytes(value, 'value of a leader', this.#ports.text), options)
  }

  /** Ends the leadership; the first candidate that waits becomes leader. If it is lost, this neither waits nor fails. */
  resign(options?: Options): Promise<void> {
    return this.lock.release(options)
  }

  /** Like `resign`, but never fails: a leadership that could not be ended expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign().catch(() => undefined)
  }
}

/** Becomes the leader, and waits if necessary. Errors: those of acquiring a lock, and CLOSED once a drain has begun. */
export async function elect(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: ElectOptions = {},
): Promise<Leadership> {
  const value = textBytes(options.value ?? '', 'value of a leader', ports.text)
  const drain = drainOf(clerk)
  drain.admitEndless('elect')
  const { signal } = options
  const stop = plainAbort()
  if (signal?.aborted === true) stop.abort(signal.reason)
  const cancels = [whenAborted(signal, () => stop.abort(signal!.reason)), drain.onBegin(() => stop.abort(undefined))]
  try {
    const lock = await acquireLock(clerk, ports, name, { ...options, signal: stop.signal }, value)
    lock.interruptOnDrain()
    return new Leadership(lock, ports)
  } catch (error) {
    throw hasCode(error, 'ABORTED') && signal?.aborted !== true ? drain.error('elect') : error
  } finally {
    for (const cancel of cancels) cancel()
  }
}

/** Yields each leadership that `win` obtains, and resigns when the consumer comes back. Ends with a drain. */
export async function* campaign(
  clerk: ClerkLike,
  win: (options: ElectOptions) => Promise<Leadership>,
  options: CampaignOptions = {},
): AsyncGenerator<Leadership, void, undefined> {
  checkOptions(options, KNOWN.campaign, 'campaign')
  const drain = drainOf(clerk)
  if (drain.hasBegun) return endOfLateLoop(clerk, 'campaign')
  const { signal } = options
  while (!drain.hasBegun) {
    if (signal?.aborted) throw aborted(clerk, signal, 'campaign', 0)
    const lead = await win({ ...options, wait: Infinity }).catch((error: unknown) => {
      if (!drain.hasBegun || !hasCode(error, 'CLOSED')) throw error
    })
    if (lead === undefined) return
    if (drain.hasBegun || signal?.aborted) {
      giveBackUnused([lead.lock])
      continue
    }
    lead.lock.keep()
    const leave = drain.work.enter()
    const stopListening = whenAborted(signal, () => lead.lock.interrupt(aborted(clerk, signal, 'campaign', 0)))
    try {
      yield lead
    } finally {
      stopListening()
      leave()
      // A leadership that cannot be ended expires.
      await lead.resign().catch(() => undefined)
    }
  }
}
