// Leader election. The holder of the lock with the election's name is the leader, and the lock carries the leader's
// value. Candidates wait in the lock's queue, and observers watch the lock.
import {
  CoppiceError,
  EMPTY_BYTES,
  isPermanent,
  Writer,
  whenAborted,
  type AbortSignalLike,
  type Index,
} from '@coppice/protocol'
import type { ClerkLike, WatchHandle } from '@coppice/clerk/core'
import { CHANGE_LOCK_HELD, CHANGE_LOCK_LEFT, CHANGE_LOCK_QUEUED, decodeLockChange } from '../../core/wire/changes.js'
import { STREAM_LOCKS, writeLockTopic } from '../../core/wire/changes.js'
import { aborted, Budget, pause, type Options } from '../calls/budget.js'
import type { HoldState } from '../calls/hold.js'
import { textBytes, nameBytes } from '../values/codecs.js'
import type { HeldLock } from './held-lock.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import type { Kv } from '../kv/kv.js'
import { acquireLock, type LockOptions } from './lock.js'
import type { KvPorts } from '../ports.js'
import { readLock } from './read-lock.js'

/** Options of `elect`. */
export interface ElectOptions extends LockOptions {
  /** The value that observers of the election see for this leader, up to 1 KiB. */
  readonly value?: string | undefined
}

/** The leader of an election. */
export interface Leader {
  /** The fencing token of the leadership, which increases from leader to leader. */
  readonly token: Index
  readonly value: string
}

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
    return this.lock.say(textBytes(value, 'value of a leader', this.#ports.text), options)
  }

  /** Ends the leadership; the first candidate that waits becomes leader. */
  resign(options?: Options): Promise<void> {
    return this.lock.release(options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign()
  }
}

/** Becomes the leader, and waits if necessary. Errors: those of acquiring a lock. */
export async function elect(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: ElectOptions = {},
): Promise<Leadership> {
  const value = textBytes(options.value ?? '', 'value of a leader', ports.text)
  return new Leadership(await acquireLock(clerk, ports, name, options, value), ports)
}

/**
 * Returns the leader, or undefined if the store knows none. A leader that has crashed remains the leader until its ttl
 * expires.
 */
export async function leaderOf(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: Options = {},
): Promise<Leader | undefined> {
  checkOptions(options, KNOWN.call, 'leader')
  return (await readLeader(clerk, ports, lockName(ports, name), options)).leader
}

interface LeaderRead {
  readonly leader: Leader | undefined
  /** The result reflects only the changes below this log index. */
  readonly minIndex: Index
}

async function readLeader(clerk: ClerkLike, ports: KvPorts, lock: Uint8Array, options: Options): Promise<LeaderRead> {
  const read = await readLock(clerk, lock, new Budget(clerk, ports, options).next('leader'))
  const { minIndex } = read
  const { fence, granted, value } = read.lock
  // A waiter that was granted the lock becomes the leader only after it has confirmed the grant with a renewal.
  const leads = fence !== 0 && !granted
  return { leader: leads ? { token: fence, value: ports.text.decode(value) } : undefined, minIndex }
}

/** The delay, in ms, before restarting a watch that has ended. It keeps a failure from repeating in a tight loop. */
const AGAIN_MS = 100

/**
 * Yields the current leader and then each change of leader, with undefined for no leader. A slow consumer may miss
 * intermediate changes, but always gets the latest one. The iteration ends when the signal is aborted (with an
 * AbortError) or when the consumer stops. `timeout` applies only to the first result.
 */
export async function* observeLeader(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: Options = {},
): AsyncGenerator<Leader | undefined, void, undefined> {
  checkOptions(options, KNOWN.call, 'observe')
  const news = new News(clerk, ports, lockName(ports, name), options)
  let reported: Leader | undefined | null = null
  try {
    for (;;) {
      const leader = await news.next()
      if (reported !== null && reported?.token === leader?.token && reported?.value === leader?.value) continue
      reported = leader
      yield leader
    }
  } finally {
    news.close()
  }
}

/** Tracks the latest known leader, with a watch that starts before the first read. */
class News {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #lock: Uint8Array
  readonly #signal: AbortSignalLike | undefined
  readonly #stopListening: () => void
  #watch: WatchHandle | undefined
  /** The latest change that was not yet returned, or null if there is none. */
  #news: Leader | undefined | null = null
  /** The index of the change in `#news`. */
  #newsIndex: Index = 0
  /** The latest read of the leader reflects all changes below this index, so the watch ignores those changes. */
  #from: Index = 0
  #state: 'begin' | 'synced' | 'on' = 'begin'
  #wake: () => void = () => undefined
  #failure: CoppiceError | undefined
  /** The deadline for the first result. It is cleared once the first result has been returned. */
  #beginning: Budget | undefined
  readonly #cancelLate: () => void
  /**
   * Whether the first result has timed out. The timer sets this flag, because a timer can fire slightly before the
   * clock shows the deadline.
   */
  #late = false

  constructor(clerk: ClerkLike, ports: KvPorts, lock: Uint8Array, options: Options) {
    this.#clerk = clerk
    this.#ports = ports
    this.#lock = lock
    this.#beginning = new Budget(clerk, ports, options)
    const { timeoutMs } = this.#beginning.next('observe')
    this.#cancelLate = clerk.clock.after(timeoutMs!, () => {
      this.#late = true
      this.#wake()
    })
    this.#signal = options.signal
    this.#stopListening = whenAborted(this.#signal, () => this.#wake())
  }

  close(): void {
    this.#cancelLate()
    this.#stopListening()
    this.#watch?.close()
    this.#watch = undefined
  }

  async next(): Promise<Leader | undefined> {
    const leader = await this.#newest()
    this.#cancelLate()
    this.#beginning = undefined
    return leader
  }

  async #newest(): Promise<Leader | undefined> {
    for (;;) {
      if (this.#signal?.aborted === true) throw aborted(this.#clerk, this.#signal, 'observe', 0)
      if (this.#late && this.#beginning !== undefined) throw this.#beginning.timedOut('observe')
      if (this.#failure !== undefined) {
        if (isPermanent(this.#failure)) throw this.#failure
        // If the watch has missed changes or was rejected because of overload, the observer starts over with a read.
        this.#failure = undefined
        this.#state = 'begin'
        await pause(this.#clerk, this.#ports.hold, AGAIN_MS, this.#signal, 'observe')
        continue // the deadline may have passed during the pause
      }
      if (this.#watch === undefined) this.#begin()
      if (this.#state === 'synced') {
        const read = await this.#read()
        if (read === undefined) continue
        this.#state = 'on'
        const { leader, minIndex } = read
        this.#from = minIndex
        if (this.#news === null || this.#newsIndex < minIndex) {
          this.#news = null
          return leader
        }
      }
      if (this.#state === 'on' && this.#news !== null) {
        const news = this.#news
        this.#news = null
        return news
      }
      const release = this.#ports.hold?.()
      await new Promise<void>((resolve) => (this.#wake = resolve))
      release?.()
    }
  }

  /**
   * Reads the leader. After the first result there is no deadline, so a transient error is not thrown: the method
   * returns undefined, and the caller reads again.
   */
  async #read(): Promise<LeaderRead | undefined> {
    const options = this.#beginning?.rest('observe') ?? { signal: this.#signal }
    try {
      return await readLeader(this.#clerk, this.#ports, this.#lock, options)
    } catch (error) {
      const mayPass = error instanceof CoppiceError && (error.retryable || error.code === 'TIMEOUT')
      if (this.#beginning !== undefined || !mayPass) throw error
      await pause(this.#clerk, this.#ports.hold, AGAIN_MS, this.#signal, 'observe')
      return undefined
    }
  }

  #begin(): void {
    const topic = new Writer(3 + this.#lock.length)
    writeLockTopic(topic, this.#lock, EMPTY_BYTES)
    this.#watch = this.#clerk.watch(
      { stream: STREAM_LOCKS, topic: topic.take(), exact: false, from: 0 },
      {
        changes: (batch) => {
          let bytes = 0
          for (const change of batch) {
            bytes += change.size
            if (change.index < this.#from || !changesHolder(change.kind)) continue
            const { fence, value } = decodeLockChange(change.payload)
            const leads = change.kind === CHANGE_LOCK_HELD
            this.#newsIndex = change.index
            this.#news = leads ? { token: fence, value: this.#ports.text.decode(value) } : undefined
          }
          this.#watch?.consumed(bytes)
          this.#wake()
        },
        synced: () => {
          if (this.#state === 'begin') this.#state = 'synced'
          this.#wake()
        },
        end: (error) => {
          this.#failure = error
          this.#watch = undefined
          this.#wake()
        },
      },
    )
  }
}

/** Whether a change of this kind affects the lock's holder. A waiter that joins or leaves the queue does not. */
function changesHolder(kind: number): boolean {
  return kind !== CHANGE_LOCK_QUEUED && kind !== CHANGE_LOCK_LEFT
}

function lockName(ports: KvPorts, name: string | Uint8Array): Uint8Array {
  return nameBytes(name, 'election name', ports.text)
}
