// Processes that watch keys. Some consume slowly, and some die and resume from where they were. At the end, each must
// have received every committed change of its topic once and in order, and nothing else.
import { CompactedError } from '@coppice/protocol'
import type { Change, CoppiceError, Index } from '@coppice/protocol'
import type { WatchHandle } from '@coppice/clerk/core'
import { STREAM_KEYS } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import type { TrueChange } from '../oracle/changes.ts'
import type { ClientTasks } from './client-tasks.ts'

/** The flow control window of slow watchers, in bytes. The window holds only a few changes. */
const SMALL_WINDOW = 300

/** The changes that one watcher received without a gap. */
interface Watched {
  readonly topic: string
  readonly exact: boolean
  readonly windowBytes: number | undefined
  /** The first index of the range in which the watcher has received every change. */
  from: Index
  /** The index below which all changes were received, or 0 if the watch has not started. */
  next: Index
  readonly received: TrueChange[]
  handle: WatchHandle | undefined
  host: ClientHost | undefined
}

export class WatchClients {
  readonly #tasks: ClientTasks
  readonly #watched: Watched[] = []
  #names = 0
  changes = 0
  /** The number of watchers that resumed in another process. */
  resumptions = 0
  compactions = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    this.watch('', false)
    this.watch('r', false, SMALL_WINDOW)
    this.watch('r0', true)
    this.watch('r1', true, SMALL_WINDOW)
    // Every entry is larger than this window.
    this.watch('', false, 1)
    this.#dieNowAndThen()
  }

  /** One more watcher, in a process of its own. */
  watch(topic: string, exact: boolean, windowBytes?: number, from: Index = 0): Watched {
    const begun = { handle: undefined, host: undefined }
    const watched = { topic, exact, windowBytes, from, next: from, received: [], ...begun }
    this.#watched.push(watched)
    this.#begin(watched)
    return watched
  }

  /** Whether every watcher has received all its changes in `truth`, which lists the changes of the committed log. */
  haveAll(truth: readonly TrueChange[]): boolean {
    return this.#watched.every((w) => w.next > 0 && w.received.length >= wantedBy(w, truth).length)
  }

  /**
   * Checks the watchers against `truth`, the changes of the committed log. Every watcher must have received all its
   * changes below index `end`, and no change that is not in `truth`. Later changes are optional, because keys may still
   * expire after `end`.
   */
  checkAll(truth: readonly TrueChange[], end: Index): void {
    for (const w of this.#watched) {
      check(w.next > 0, 'watch', () => `the watcher of ${nameOf(w)} was never told how far it is`)
      const wanted = wantedBy(w, truth)
      const least = wanted.filter(({ index }) => index < end).length
      for (let i = 0; i < Math.max(least, w.received.length); i++) {
        const should = wanted[i]
        const is = w.received[i]
        check(should !== undefined && is !== undefined && textOf(should) === textOf(is), 'watch', () => {
          return `the watcher of ${nameOf(w)} from ${w.from} on was told ${textOf(is)} where ${textOf(should)} follows`
        })
      }
    }
  }

  #begin(w: Watched): void {
    const { host, clerk } = this.#tasks.connect(`watcher${++this.#names}`)
    w.host = host
    const { bytes } = this.#tasks.cluster
    const topic = new Uint8Array(w.topic.length)
    bytes.writeLatin1(topic, w.topic, 0)
    const consume = (batch: readonly Change[]): void => {
      let size = 0
      for (const change of batch) size += change.size
      w.handle?.consumed(size)
    }
    const handler = {
      changes: (batch: readonly Change[], next: Index): void => {
        check(next >= w.next, 'watch', () => `the watcher of ${nameOf(w)} went back from ${w.next} to ${next}`)
        if (w.next === 0) w.from = batch[0]!.index
        w.next = next
        this.changes += batch.length
        for (const change of batch) w.received.push(asReceived(change, bytes.latin1.bind(bytes)))
        if (w.windowBytes === undefined) consume(batch)
        else host.clock.after(host.random.between(0, Math.min(200, w.windowBytes)), () => consume(batch))
      },
      synced: (next: Index): void => {
        check(next >= w.next, 'watch', () => `the watcher of ${nameOf(w)} went back from ${w.next} to ${next}`)
        if (w.next === 0) w.from = next
        w.next = next
      },
      end: (error: CoppiceError): void => {
        check(error instanceof CompactedError, 'watch', () => `the watch of ${nameOf(w)} ended: ${error.message}`)
        const { floor } = error as CompactedError
        check(floor > w.next, 'watch', () => `${nameOf(w)} at ${w.next} was told of a gap, and the floor is ${floor}`)
        this.compactions++
        w.received.length = 0
        w.from = w.next = floor
        w.handle = clerk.watch(filter(), handler)
      },
    }
    const filter = () => ({
      stream: STREAM_KEYS,
      topic,
      exact: w.exact,
      from: w.next,
      ...(w.windowBytes === undefined ? {} : { windowBytes: w.windowBytes }),
    })
    host.run(() => {
      w.handle = clerk.watch(filter(), handler)
    })
  }

  /** Occasionally kills a watcher's process. Another process resumes from its saved position. */
  #dieNowAndThen(): void {
    const { kernel, random } = this.#tasks.cluster
    const w = this.watch('n', false)
    const next = (): void => {
      kernel.after(random.between(200, 1_500), () => {
        if (this.#tasks.stopping) return
        w.host?.crash()
        this.resumptions++
        // Forget the changes of a partly delivered entry, because the resumed watch delivers that entry again in full.
        while (w.received.length > 0 && w.received.at(-1)!.index >= w.next) w.received.pop()
        this.#begin(w)
        next()
      })
    }
    next()
  }
}

function wantedBy(w: Watched, truth: readonly TrueChange[]): readonly TrueChange[] {
  return truth.filter(({ index, stream, topic }) => {
    if (stream !== STREAM_KEYS || index < w.from) return false
    return w.exact ? topic === w.topic : topic.startsWith(w.topic)
  })
}

function asReceived(c: Change, latin1: (b: Uint8Array, start: number, end: number) => string): TrueChange {
  const { index, stream, kind, topic, payload } = c
  return { index, stream, topic: latin1(topic, 0, topic.length), what: `${kind}:${latin1(payload, 0, payload.length)}` }
}

function nameOf({ topic, exact }: Watched): string {
  return exact ? topic : `${topic}*`
}

function textOf(c: TrueChange | undefined): string {
  return c === undefined ? 'nothing' : `${c.index} ${c.topic} ${c.what.slice(0, 40)}`
}
