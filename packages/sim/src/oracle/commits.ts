// Determines from the disks alone which entries are committed: those that every member of the epoch has (I8). The
// committed records form one chain, which is kept here. The log of every later epoch must contain this chain (I3). Each
// committed record is passed once to the ledger, which checks exactly-once execution.
import { epochAt, GENESIS_LINEAGE, readRecordHeader } from '@coppice/protocol'
import type { BytesPort, ConfigState, Epoch, Index, LineageEntry } from '@coppice/protocol'
import { claimOf } from '@coppice/replica'
import type { ReplicaMeta, StateMachine } from '@coppice/replica'
import type { ReplicaStore } from '../model/replica-store.ts'
import { check } from '../kernel/violation.ts'
import { changesOf, replay } from './changes.ts'
import type { TrueChange } from './changes.ts'
import type { Ledger } from './ledger.ts'
import type { Registers } from './registers.ts'

export class Commits {
  readonly #registers: Registers
  readonly #ledger: Ledger
  readonly #stores: ReadonlyMap<string, ReplicaStore>
  /** All entries below this index are committed and have been passed to the exactly-once check. */
  chainEnd: Index = 1
  /** Epoch of the last committed entry. */
  chainEpoch: Epoch = 0
  /** First index of each committed record, and its epoch, ascending. */
  readonly #chain: { firstIndex: Index; epoch: Epoch }[] = []
  /** The committed records themselves. */
  readonly #records: Uint8Array[] = []
  /**
   * For each epoch, the highest commit index that it reached, and the epoch that wrote the last entry below that index.
   */
  readonly #tops = new Map<Epoch, { index: Index; entryEpoch: Epoch }>()
  /** For each epoch, the lowest start index with which any replica entered that epoch. */
  readonly #starts = new Map<Epoch, Index>()
  #isRestored = false

  constructor(registers: Registers, ledger: Ledger, stores: ReadonlyMap<string, ReplicaStore>) {
    this.#registers = registers
    this.#ledger = ledger
    this.#stores = stores
  }

  /** The log of this run continues a restored state that ends at `index`. */
  beginAt(index: Index): void {
    this.chainEnd = index
    this.#isRestored = true
  }

  /**
   * Checks I12. If this store were the only survivor, `coppice recover` would report that the store is complete up to
   * some epoch. The store must really hold every entry that was committed up to that epoch.
   */
  checkClaim({ meta, end }: ReplicaStore): void {
    const { completeThrough } = claimOf(meta, 0)
    for (const [epoch, top] of this.#tops) {
      if (epoch > completeThrough) continue
      check(end >= top.index && epochAt(meta.lineage, top.index - 1) === top.entryEpoch, 'I12', () => {
        return `${meta.id} claims all writes through epoch ${completeThrough}, but lacks entry ${top.index - 1} of epoch ${epoch}`
      })
    }
  }

  /**
   * Called when the config service has activated the epoch `value.epoch`. Checks that every member has durably entered
   * the epoch, and that the entries below the epoch's start are committed.
   */
  activated(value: ConfigState): void {
    for (const store of this.#storesOf(value)) {
      const { meta } = store
      check(meta.epoch === value.epoch && meta.checkpointId === value.checkpointId, 'I3', () => {
        return `epoch ${value.epoch} is active, but member ${meta.id} is in epoch ${meta.epoch} (${meta.checkpointId})`
      })
    }
    this.committed('the activation', value.epoch, value.start)
  }

  /** Checks a claim by `who` that all entries below `index` are committed in `epoch`. */
  committed(who: string, epoch: Epoch, index: Index): void {
    if (index <= 1 || index <= (this.#tops.get(epoch)?.index ?? 0)) return
    const value = this.#registers.activations.get(epoch)
    if (value === undefined) {
      // The replica has entered the epoch, but the epoch is not active yet. Anything that the replica regards as
      // committed must therefore have been committed in an earlier epoch.
      check(index <= this.chainEnd, 'I8', () => `${who}: ${index} committed in epoch ${epoch}, which was never active`)
      return
    }
    for (const store of this.#storesOf(value)) {
      check(store.end >= index, 'I8', () => {
        return `${who}: ${index} committed in epoch ${epoch}, but member ${store.meta.id} has ${store.end} on disk`
      })
    }
    this.#extend(value, index)
    const entryEpoch = this.#epochBefore(index)
    this.#tops.set(epoch, { index, entryEpoch })
    for (const [later, start] of this.#starts) {
      check(later <= epoch || start >= index, 'I3', () => {
        return `${who}: ${index} committed in epoch ${epoch}, but epoch ${later} was entered at ${start}`
      })
    }
  }

  /**
   * Called when a replica has durably entered an epoch. Checks that the replica holds all entries that were committed
   * before that epoch.
   */
  entered(meta: ReplicaMeta, end: Index): void {
    check(
      end === meta.start,
      'I3',
      () => `${meta.id} entered epoch ${meta.epoch} at ${meta.start} with a log up to ${end}`,
    )
    this.#starts.set(meta.epoch, Math.min(meta.start, this.#starts.get(meta.epoch) ?? Infinity))
    for (const [epoch, top] of this.#tops) {
      if (epoch >= meta.epoch) continue
      check(meta.start >= top.index, 'I3', () => {
        return `${meta.id} entered epoch ${meta.epoch} at ${meta.start}, below ${top.index} committed in epoch ${epoch}`
      })
      const own = epochAt(meta.lineage, top.index - 1)
      check(own === top.entryEpoch, 'I3', () => {
        return `${meta.id} entered epoch ${meta.epoch} with entry ${top.index - 1} of epoch ${own}; committed is that of epoch ${top.entryEpoch}`
      })
    }
  }

  /**
   * Whether all entries below `index` are committed, in any epoch. `entryEpoch` is the epoch of the entry at `index` −
   * 1.
   */
  isCommitted(index: Index, entryEpoch: Epoch): boolean {
    return index <= this.chainEnd && this.#epochBefore(index) === entryEpoch
  }

  /** The changes of the committed log, computed by applying it to a separate state machine. */
  changes(bytes: BytesPort): readonly TrueChange[] {
    // Return no changes for a run that starts from a restored state. Such a run has no watchers, and its log cannot be
    // replayed from the first entry.
    return this.#isRestored ? [] : changesOf(this.#records, this.#lineage, bytes)
  }

  /** Applies the committed log to another state machine. */
  applyTo(machine: StateMachine, bytes: BytesPort): void {
    replay(this.#records, this.#lineage, machine, bytes)
  }

  get #lineage(): readonly LineageEntry[] {
    const lineage: LineageEntry[] = [...GENESIS_LINEAGE]
    for (const { firstIndex, epoch } of this.#chain) if (lineage.at(-1)![0] < epoch) lineage.push([epoch, firstIndex])
    return lineage
  }

  #storesOf(value: ConfigState): ReplicaStore[] {
    const stores: ReplicaStore[] = []
    for (const id of value.members) {
      const entry = value.servers.find((s) => s.id === id)
      const store = entry === undefined ? undefined : this.#stores.get(entry.storeId)
      if (store !== undefined && !store.destroyed) stores.push(store)
    }
    return stores
  }

  #extend(value: ConfigState, index: Index): void {
    if (index <= this.chainEnd) return
    const source = this.#storesOf(value).find(
      (s) => s.records[s.positionOf(this.chainEnd)]?.firstIndex === this.chainEnd,
    )
    check(
      source !== undefined,
      'I3',
      () => `committed records from ${this.chainEnd} to ${index} are in no member's log`,
    )
    for (let at = source!.positionOf(this.chainEnd); this.chainEnd < index; at++) {
      const record = source!.records[at]!
      const { epoch } = readRecordHeader(record.bytes)
      check(
        epoch >= this.chainEpoch,
        'I2',
        () => `entry ${record.firstIndex} of epoch ${epoch} follows epoch ${this.chainEpoch}`,
      )
      this.#chain.push({ firstIndex: record.firstIndex, epoch })
      this.#ledger.commit(record.bytes)
      this.#records.push(record.bytes.slice())
      this.chainEpoch = epoch
      this.chainEnd = record.firstIndex + record.entries
    }
  }

  #epochBefore(index: Index): Epoch {
    for (let i = this.#chain.length - 1; i >= 0; i--)
      if (this.#chain[i]!.firstIndex < index) return this.#chain[i]!.epoch
    return 0
  }
}
