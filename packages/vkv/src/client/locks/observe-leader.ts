// Reads and follows the leader of an election, by watching the election's lock.
import {
  CoppiceError,
  EMPTY_BYTES,
  isPermanent,
  Writer,
  whenAborted,
  type AbortSignalLike,
  type Index,
} from '@coppice/protocol'
import { drainOf, endOfLateLoop, type ClerkLike, type WatchHandle, type Loop } from '@coppice/clerk/core'
import { CHANGE_LOCK_HELD, CHANGE_LOCK_LEFT, CHANGE_LOCK_QUEUED, decodeLockChange } from '../../core/wire/changes.ts'
import { STREAM_LOCKS, writeLockTopic } from '../../core/wire/changes.ts'
import { aborted, Budget, pause, type Options } from '../calls/budget.ts'
import { nameBytes } from '../values/codecs.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { KvPorts } from '../ports.ts'
import { readLock } from './read-lock.ts'
import { hasCode } from './wait-rules.ts'

/** The leader of an election. */
export interface Leader {
  /** The fencing token of the leadership, which increases from leader to leader. */
  readonly token: Index
  readonly value: string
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
 * AbortError), when the consumer stops, or with a drain. `timeout` applies only to the first result.
 */
export async function* observeLeader(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  loop: Loop,
  options: Options = {},
): AsyncGenerator<Leader | undefined, void, undefined> {
  checkOptions(options, KNOWN.call, 'observe')
  const drain = drainOf(clerk)
  if (drain.hasBegun) return endOfLateLoop(clerk, 'observe')
  const news = new News(clerk, ports, lockName(ports, name), options)
  let reported: Leader | undefined | null = null
  try {
    for (;;) {
      const leader = await news.next().catch((error: unknown) => {
        if (!drain.hasBegun || !hasCode(error, 'CLOSED')) throw error
        return undefined
      })
      if (drain.hasBegun) return
      if (reported !== null && reported?.token === leader?.token && reported?.value === leader?.value) continue
      reported = leader
      loop.enterBody()
      yield leader
      loop.leaveBody()
    }
  } finally {
    loop.leaveBody()
    news.close()
  }
}

/** Tracks the latest known leader, with a watch that starts before the first read. */
class News {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #lock: Uint8Array
  readonly #signal: AbortSignalLike | undefined
  readonly #stops: readonly (() => void)[]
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
  /** With `failFast`, the error of a first result that is out of reach. */
  #unreachable: CoppiceError | undefined

  constructor(clerk: ClerkLike, ports: KvPorts, lock: Uint8Array, options: Options) {
    this.#clerk = clerk
    this.#ports = ports
    this.#lock = lock
    this.#beginning = new Budget(clerk, ports, options)
    const { timeoutMs, failFast } = this.#beginning.next('observe')
    const cancelTimeout = clerk.clock.after(timeoutMs!, () => {
      this.#late = true
      this.#wake()
    })
    const onUnreachable = (error: CoppiceError): void => {
      this.#unreachable = error
      this.#wake()
    }
    const cancelFailFast = failFast ? clerk.onUnreachable?.(onUnreachable, 'read') : undefined
    this.#cancelLate = () => {
      cancelTimeout()
      cancelFailFast?.()
    }
    this.#signal = options.signal
    this.#stops = [whenAborted(this.#signal, () => this.#wake()), drainOf(clerk).onBegin(() => this.#wake())]
  }

  close(): void {
    this.#cancelLate()
    for (const stop of this.#stops) stop()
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
      drainOf(this.#clerk).admitEndless('observe')
      if (this.#unreachable !== undefined && this.#beginning !== undefined) throw this.#unreachable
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
    const options = this.#beginning?.rest('observe') ?? { signal: this.#signal, failFast: false }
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
