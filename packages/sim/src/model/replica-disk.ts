// The model of a replica's disk, for directed scenarios. Like the real store (disk-lanes.ts of the replica), the disk has two write queues,
// called lanes. Log records go into segment files, and everything else goes into transactions. A write of the durable
// metadata waits for all earlier records, and later records wait for that write. After a crash, a prefix of each lane's
// writes is durable.
import { isBulk } from '@coppice/replica'
import type { DiskWrite } from '@coppice/replica'
import { WriteQueue } from '../kernel/disk.ts'
import { Prng } from '../kernel/prng.ts'
import type { DiskSurroundings, HostDisk, Recovered, StoreAccess } from '../hosts/host-disk.ts'
import { JournalDisk } from './journal-disk.ts'
import type { ReplicaStore } from './replica-store.ts'

interface Queued {
  readonly writes: readonly DiskWrite[]
  readonly done: () => void
}

export class ReplicaDisk implements HostDisk {
  snapshotCommits = 0
  readonly journalDisk: JournalDisk
  readonly #store: ReplicaStore
  readonly #segments: WriteQueue<DiskWrite>
  readonly #marks: WriteQueue<DiskWrite>
  #lane: Queued[] = []
  #alone = false
  #queued = 0
  #completed = 0
  #waiting: { readonly after: number; readonly run: () => void }[] = []

  constructor({ kernel, random, latencyMs, store }: Omit<DiskSurroundings, 'post'>) {
    const apply = (write: DiskWrite): void => store.apply(write)
    this.#store = store
    // The stream is not forked, so that the choices of everything else do not depend on whether there is a journal.
    const seed = [...store.meta.storeId].reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) >>> 0, 0)
    this.journalDisk = new JournalDisk(kernel, new Prng(seed), latencyMs, store.journal)
    this.#segments = new WriteQueue(kernel, random, latencyMs, apply)
    this.#marks = new WriteQueue(kernel, random.fork(), latencyMs, apply)
  }

  get journalCounts(): JournalDisk {
    return this.journalDisk
  }
  get commits(): number {
    return this.#segments.commits + this.#marks.commits
  }
  get slowness(): number {
    return this.#segments.slowness
  }
  set slowness(factor: number) {
    this.#segments.slowness = factor
    this.#marks.slowness = factor
  }
  set hasTail(has: boolean) {
    this.#segments.hasTail = has
    this.#marks.hasTail = has
  }
  get hanging(): boolean {
    return this.#segments.hanging
  }
  set hanging(hangs: boolean) {
    this.#segments.hanging = hangs
    this.#marks.hanging = hangs
  }
  release(): void {
    this.#segments.release()
    this.#marks.release()
  }

  write(writes: readonly DiskWrite[], done: () => void): void {
    this.#queued++
    const commits = writes.filter(({ kind }) => kind === 'snapshotCommit').length
    this.snapshotCommits += commits
    const completed = (): void => {
      this.snapshotCommits -= commits
      this.#completed++
      done()
      this.#wake()
    }
    if (isBulk(writes)) return this.#marks.write(writes, completed)
    this.#lane.push({ writes, done: completed })
    this.#pump()
  }

  readonly queueRead: StoreAccess['queueRead'] = (read) => this.drained(read)

  readonly readLog: StoreAccess['readLog'] = (from, to, maxBytes, done) =>
    done({ from, ...this.#store.read(from, to, maxBytes) })

  readonly readSnapshot: StoreAccess['readSnapshot'] = (snapshotId, chunk, done) => {
    const { snapshot, chunksBySnapshot } = this.#store
    const header = snapshotId === '' || snapshot?.snapshotId === snapshotId ? snapshot : undefined
    done({ header, bytes: header && chunksBySnapshot.get(header.snapshotId)?.[chunk]?.slice() })
  }

  readonly journal: StoreAccess['journal'] = (effect, done) => this.journalDisk.execute(effect, done)

  load(done: (found: Recovered) => void): void {
    this.drained(() => this.journalDisk.drained(() => done(this.#recover())))
  }

  #recover(): Recovered {
    const { meta, commitIndex, snapshot, chunksBySnapshot, records, unfinished, journal } = this.#store
    if (unfinished === undefined) journal.values.truncate(snapshot?.values?.end ?? 0)
    return {
      meta,
      commitIndex,
      snapshot,
      chunks: snapshot === undefined ? [] : chunksBySnapshot.get(snapshot.snapshotId)!,
      records: records.map(({ bytes }) => bytes),
      unfinished,
      journalStart: journal.startFor(snapshot),
      values: journal.values,
    }
  }

  drained(run: () => void): void {
    this.#waiting.push({ after: this.#queued, run })
    this.#wake()
  }

  crash(): void {
    this.#lane = []
    this.#waiting = []
    this.#alone = false
    this.snapshotCommits = 0
    this.#completed = this.#queued
    this.#segments.crash((writes) => writes.every((w) => w.kind === 'record'))
    this.#marks.crash()
    this.journalDisk.crash()
  }

  #pump(): void {
    while (this.#lane.length > 0 && !this.#alone) {
      const { writes, done } = this.#lane[0]!
      const plain = writes.length > 0 && writes.every((w) => w.kind === 'record')
      if (!plain && !this.#segments.idle) return
      this.#lane.shift()
      if (plain) {
        this.#segments.write(writes, () => {
          done()
          this.#pump()
        })
        continue
      }
      this.#alone = true
      this.#marks.write(writes, () => {
        this.#alone = false
        done()
        this.#pump()
      })
    }
  }

  #wake(): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!.after <= this.#completed) this.#waiting.shift()!.run()
  }
}
