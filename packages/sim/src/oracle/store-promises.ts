// Checks production's store against its contract (PROTOCOL 7). The model in `ReplicaStore` receives each write and request
// when the store acknowledges it, and so holds what the store has promised. After a crash, the store must have all of that, and
// beyond it only a prefix of each lane's pending writes.
import { InvariantError } from '@coppice/protocol'
import { isBulk, type DiskWrite, type JournalRequest } from '@coppice/replica'
import type { Recovered } from '../hosts/host-disk.ts'
import type { ReplicaStore } from '../model/replica-store.ts'
import type { StoreContent } from '../model/store-content.ts'
import { check } from '../kernel/violation.ts'

/** The writes that become durable together. */
type Unit = readonly DiskWrite[]

/** Resolves to undefined if some bytes are missing, and never after the process has ended. */
type ReadJournal = (id: number, at: number, length: number) => Promise<Uint8Array | undefined>

export class StorePromises {
  readonly #store: ReplicaStore
  /** The writes and the requests that have not been acknowledged, in their order. */
  #writes: { readonly writes: Unit }[] = []
  #requests: JournalRequest[] = []

  constructor(store: ReplicaStore) {
    this.#store = store
  }

  get snapshotCommits(): number {
    return this.#writes.filter(({ writes }) => writes.some(({ kind }) => kind === 'snapshotCommit')).length
  }

  /** Returns the function that records the acknowledgement. */
  beginWrite(writes: Unit): () => void {
    const pending = { writes }
    this.#writes.push(pending)
    return () => {
      const oldest = this.#writes.find((each) => isBulk(each.writes) === isBulk(writes))
      this.#expect(oldest === pending, () => 'has acknowledged a write before an earlier one of its lane')
      this.#writes.splice(this.#writes.indexOf(pending), 1)
      for (const write of writes) this.#store.apply(write)
    }
  }

  /** Returns the function that records the outcome of a request that changes the journal or the values. */
  beginRequest(request: JournalRequest): (hasFailed: boolean) => void {
    this.#requests.push(request)
    return (hasFailed) => {
      this.#requests.splice(this.#requests.indexOf(request), 1)
      if (hasFailed) this.#giveUp(request)
      else this.#store.journal.execute(request)
    }
  }

  /** A request that has not succeeded promises nothing, but may have removed what it would have replaced. */
  #giveUp(request: JournalRequest): void {
    const { journal } = this.#store
    if (request.op === 'drop' || request.op === 'keep' || request.op === 'dropValues') journal.execute(request)
    if (request.op !== 'append' && request.op !== 'fill' && request.op !== 'link') return
    journal.execute(request)
    const [from, to] = rangeOf(request)
    journal.extentsById.set(
      request.id,
      journal.extentsById.get(request.id)!.filter(({ at }) => at < from || at >= to),
    )
  }

  /** Forgets the bytes of the journal and the values that were never promised. Returns whether there were any. */
  onCrash(): boolean {
    const { journal } = this.#store
    for (const request of this.#requests.splice(0)) this.#giveUp(request)
    const hasUnsynced = [...journal.extentsById.values(), journal.values.extents].flat().some((each) => !each.isDurable)
    for (const [id, extents] of journal.extentsById)
      journal.extentsById.set(
        id,
        extents.filter(({ isDurable }) => isDurable),
      )
    journal.values.extents = journal.values.extents.filter(({ isDurable }) => isDurable)
    return hasUnsynced
  }

  /** Checks the log, the snapshot and the metadata, and gives the model the pending writes that have survived. */
  checkContent(found: Recovered): void {
    const pending = this.#writes.splice(0).map(({ writes }) => writes)
    const bulk = pending.filter(isBulk)
    // Each record of a write without metadata may be the last one to survive.
    const log = pending
      .filter((writes) => !isBulk(writes))
      .flatMap((writes) => (writes.every(({ kind }) => kind === 'record') ? writes.map((write) => [write]) : [writes]))
    for (let kept = bulk.length; kept >= 0; kept--) {
      const survivors = this.#survivorsOf(bulk.slice(0, kept), log, found)
      if (survivors !== undefined) return survivors.flat().forEach((write) => this.#store.apply(write))
    }
    const { meta, snapshot, records, end } = this.#store
    this.#expect(false, () => {
      const promised = `epoch ${meta.epoch}, snapshot ${snapshot?.index}, ${records.length} records up to ${end}`
      const recovered = `epoch ${found.meta.epoch}, snapshot ${found.snapshot?.index}, ${found.records.length} records`
      return `has recovered ${recovered}; it has promised ${promised}, and ${pending.length} writes were pending`
    })
  }

  /** Returns `bulk` and the prefix of `log` after which the model equals what was found, if there is such a prefix. */
  #survivorsOf(bulk: readonly Unit[], log: readonly Unit[], found: Recovered): Unit[] | undefined {
    const content = this.#store.copyStored()
    const units = [...bulk, ...log]
    try {
      for (let count = 0; count <= units.length; count++) {
        if (count >= bulk.length && isSame(content, found)) return units.slice(0, count)
        for (const write of units[count] ?? []) content.apply(write)
      }
    } catch (error) {
      // A write of one lane depends on one that this attempt has left out.
      if (!(error instanceof InvariantError)) throw error
    }
    return undefined
  }

  /** Checks the value files, and lets the model continue from them. */
  checkValues({ values, snapshot, chunks }: Recovered): void {
    const { journal } = this.#store
    const model = journal.values
    const promisedEnd = Math.max(snapshot?.values?.end ?? 0, model.keptEnd)
    this.#expect(values.end >= promisedEnd, () => `keeps the values below ${values.end} instead of ${promisedEnd}`)
    model.keptEnd = values.keptEnd ?? 0
    model.truncate(values.end)
    if (snapshot !== undefined) journal.reclaim(snapshot, chunks)
    for (const { at, bytes } of model.extents) {
      const stored = new Uint8Array(bytes.length)
      values.read({ address: at, length: bytes.length, crc: 0 }, stored, 0, true)
      this.#expect(areEqual(stored, bytes), () => `has lost the values at ${at}`)
    }
  }

  /** Checks the journal's files. */
  async checkJournal(read: ReadJournal): Promise<void> {
    for (const [id, extents] of this.#store.journal.extentsById) {
      const promised = extents.filter(({ isDurable }) => isDurable)
      const found = await Promise.all(promised.map(({ at, bytes }) => read(id, at, bytes.length)))
      for (const [i, { at, bytes }] of promised.entries()) {
        // The hole after a packed block may hold anything.
        const length = bytes.findLastIndex((byte) => byte !== 0) + 1
        const isKept = found[i] !== undefined && areEqual(found[i].subarray(0, length), bytes.subarray(0, length))
        this.#expect(isKept, () => `has lost the bytes at ${at} of journal ${id}`)
      }
    }
  }

  /** Gives the model the blocks that the store has beyond its promises. The core relies on them, and the next sync promises them. */
  async adoptJournal({ snapshot, journalStart }: Recovered, read: ReadJournal): Promise<void> {
    const { journal } = this.#store
    for (const { id, at, length } of journal.missingFrom(snapshot, journalStart)) {
      const bytes = await read(id, at, length)
      this.#expect(bytes !== undefined, () => `claims the block at ${at} of its journal, but lacks it`)
      journal.execute({ op: 'fill', id, at, blocks: [bytes!] })
      journal.extentsById.get(id)!.find((extent) => extent.at === at)!.isDurable = false
    }
  }

  /** Checks that the files of truncated records have the newest ones (M10). Older files may have been deleted. */
  checkSetAside(files: readonly Uint8Array[]): void {
    const last = this.#store.setAside.at(-1)?.bytes
    const isKept = last === undefined || files.some((file) => areEqual(file.subarray(-last.length), last))
    this.#expect(isKept, () => 'has lost the records that it had set aside')
  }

  #expect(condition: boolean, problem: () => string): void {
    check(condition, 'disk', () => `the store of ${this.#store.meta.id} ${problem()}`)
  }
}

function rangeOf(request: Extract<JournalRequest, { op: 'append' | 'fill' | 'link' }>): [from: number, to: number] {
  if (request.op === 'append') return [request.at, Infinity]
  if (request.op === 'link') return [0, request.to]
  const { at, blocks, lengths } = request
  return [at, blocks.reduce((end, { length }, i) => end + (lengths?.[i] ?? length), at)]
}

function isSame(content: StoreContent, found: Recovered): boolean {
  const { meta, records, snapshot, unfinished, chunksBySnapshot } = content
  const sorted = (have: readonly number[] = []): string => have.toSorted((a, b) => a - b).join()
  return (
    records.length === found.records.length &&
    snapshot?.snapshotId === found.snapshot?.snapshotId &&
    unfinished?.snapshotId === found.unfinished?.snapshotId &&
    sorted(unfinished?.have) === sorted(found.unfinished?.have) &&
    JSON.stringify(meta) === JSON.stringify(found.meta) &&
    records.every(({ bytes }, i) => areEqual(bytes, found.records[i]!)) &&
    found.chunks.every((bytes, i) => areEqual(bytes, chunksBySnapshot.get(snapshot!.snapshotId)![i]!))
  )
}

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}
