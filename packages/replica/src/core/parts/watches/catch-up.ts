// Brings lagging watches up to date. A scan that reaches the next one merges with it. Every other turn goes to the scan
// that is furthest behind, so any number of watches cost about two passes over the journal. The remaining turns go
// round, so a watch that lags a little does not wait for one that lags a lot.
import { firstWhere, type BytesPort } from '@coppice/protocol'
import type { JournalIo } from '../../journal/journal-io.ts'
import type { Journal } from '../../journal/journal.ts'
import type { Position } from '../../journal/record.ts'
import { Scan, type Meter } from './scan.ts'
import type { Watch } from './watch.ts'
import { WATCHES } from '../../tuning.ts'

/** The last two methods must delete the watch. */
interface CatchUpOwner {
  /** Advances the scan within its block, which is in memory, and sends what it finds. */
  read(scan: Scan, to: Position): void
  onCaughtUp(watch: Watch): void
  /** The journal has dropped the watch's next changes. */
  onLost(watch: Watch): void
}

type Resource = 'cpu' | 'disk'

class LaggingScan extends Scan {
  /** The watches whose first index lies somewhere in the block at whose start the scan is. */
  readonly starting = new Set<Watch>()
}

export class CatchUp {
  /** False if `run` has nothing to do until a watch is added or a read completes. */
  hasWork = false
  readonly #journal: Journal
  readonly #io: JournalIo
  readonly #bytes: BytesPort
  readonly #owner: CatchUpOwner
  /** Invariant: between turns their positions ascend strictly, and none is empty. */
  readonly #scans: LaggingScan[] = []
  readonly #scanOf = new Map<Watch, LaggingScan>()
  /** The scans that wait for each resource, in the order of the round. */
  readonly #queues = { cpu: new Set<LaggingScan>(), disk: new Set<LaggingScan>() }
  /** The scan whose block has just been read. It goes first, before that block can leave the cache. */
  #loaded: LaggingScan | undefined
  readonly #turns = { cpu: 0, disk: 0 }
  /** One read at a time is in flight, so that scans do not evict each other's blocks from the cache. */
  #isReading = false

  constructor(journal: Journal, io: JournalIo, bytes: BytesPort, owner: CatchUpOwner) {
    this.#journal = journal
    this.#io = io
    this.#bytes = bytes
    this.#owner = owner
  }

  /** The position of the watch that is furthest behind, or Infinity. */
  get oldest(): Position {
    return this.#scans[0]?.at ?? Infinity
  }

  /** Adds a watch at its first index, which must not lie beyond the live scan. */
  start(watch: Watch): void {
    this.add(watch, this.#journal.watchStartOf(watch.from))
    this.#scanOf.get(watch)!.starting.add(watch)
  }

  add(watch: Watch, at: Position): void {
    const place = this.#placeOf(at)
    if (this.#scans[place]?.at !== at) {
      const scan = new LaggingScan(this.#bytes, at)
      this.#queue(scan, 'cpu')
      this.#scans.splice(place, 0, scan)
    }
    this.#join(watch, this.#scans[place]!)
    this.hasWork = true
  }

  delete(watch: Watch): void {
    const scan = this.#scanOf.get(watch)
    if (scan === undefined) return
    this.#scanOf.delete(watch)
    scan.starting.delete(watch)
    scan.delete(watch)
    if (scan.watches.size > 0) return
    this.#scans.splice(this.#placeOf(scan.at), 1)
    this.#queue(scan, undefined)
  }

  /** Advances the scans towards `head`, the position of the watches that are up to date. */
  run(head: Position, meter: Meter): void {
    while (this.hasWork && meter.left > 0) {
      if (!this.#isReading) this.#load(meter)
      const scan = this.#choose('cpu', meter)
      if (scan === undefined) this.hasWork = false
      else this.#advance(scan, head, meter)
    }
  }

  /** Moves a scan to the end of a queue, or out of both. */
  #queue(scan: LaggingScan, resource: Resource | undefined): void {
    this.#queues.cpu.delete(scan)
    this.#queues.disk.delete(scan)
    if (this.#loaded === scan) this.#loaded = undefined
    if (resource !== undefined) this.#queues[resource].add(scan)
  }

  #choose(resource: Resource, meter: Meter): LaggingScan | undefined {
    const queue = this.#queues[resource]
    if (queue.size === 0) return undefined
    let chosen = (resource === 'cpu' ? this.#loaded : undefined) ?? queue.values().next().value!
    if (this.#turns[resource]++ % 2 === 0) {
      const place = this.#scans.findIndex((scan) => queue.has(scan))
      meter.left -= WATCHES.choiceWork * place
      chosen = this.#scans[place]!
    }
    this.#queue(chosen, resource)
    return chosen
  }

  #load(meter: Meter): void {
    const scan = this.#choose('disk', meter)
    if (scan === undefined) return
    const resume = (): void => {
      this.#isReading = false
      this.hasWork = true
      // The scan may have ended or merged meanwhile.
      if (!this.#queues.disk.has(scan)) return
      this.#queue(scan, 'cpu')
      this.#loaded = scan
    }
    this.#isReading = true
    if (scan.at < this.#journal.watchStart || this.#journal.isLoaded(scan.at)) resume()
    else this.#io.whenLoaded(scan.at, resume)
  }

  #advance(scan: LaggingScan, head: Position, meter: Meter): void {
    if (scan.at < this.#journal.watchStart) return scan.watches.forEach((watch) => this.#owner.onLost(watch))
    const place = this.#placeOf(scan.at)
    const next = this.#scans[place + 1]
    const to = next?.at ?? head
    while (scan.at < to) {
      const block = this.#journal.blockAt(scan.at)
      if (!scan.needs(block, meter)) {
        scan.at = Math.min(to, block.at + block.length)
        scan.starting.clear()
      } else if (block.bytes === undefined) return this.#queue(scan, 'disk')
      else if (scan.starting.size > 0) return this.#seek(scan, meter)
      else this.#owner.read(scan, to)
      if (scan.watches.size === 0 || (meter.left <= 0 && scan.at < to)) return
    }
    if (next === undefined) return scan.watches.forEach((watch) => this.#owner.onCaughtUp(watch))
    const [smaller, larger] = scan.watches.size < next.watches.size ? [scan, next] : [next, scan]
    for (const watch of smaller.watches) this.#join(watch, larger)
    for (const watch of smaller.starting) larger.starting.add(watch)
    meter.left -= WATCHES.moveWork * smaller.watches.size
    this.#queue(smaller, undefined)
    this.#queue(larger, 'cpu')
    this.#scans.splice(place, 2, larger)
  }

  /** Moves the starting watches to their first records, with one pass over the block. */
  #seek({ starting, at }: LaggingScan, meter: Meter): void {
    const journal = this.#journal
    for (const watch of [...starting].sort((a, b) => a.from - b.from)) {
      const before = at
      at = journal.scan(at, journal.end, Infinity, (_b, _start, _end, index) => index < watch.from)
      // The search looks only at the headers of the records.
      meter.left -= (at - before) / 16
      this.delete(watch)
      this.add(watch, at)
      if ((meter.left -= WATCHES.moveWork) <= 0) return
    }
  }

  #join(watch: Watch, scan: LaggingScan): void {
    scan.add(watch)
    this.#scanOf.set(watch, scan)
  }

  #placeOf(at: Position): number {
    return firstWhere(this.#scans, (scan) => scan.at >= at)
  }
}
