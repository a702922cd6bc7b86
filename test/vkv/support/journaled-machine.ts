// The key-value machine with a journal on an in-memory disk, as a replica runs it. It can take snapshots, crash, and be
// rebuilt from a transfer in either format. With value files, each snapshot removes every value that may be removed.
import { readChanges, Writer, type Change } from '@coppice/protocol'
import { finish, Journal, type SnapshotHeader } from '@coppice/replica'
import { JournalContent } from '../../../packages/sim/src/model/journal-content.ts'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { TokenTable } from '../../../packages/replica/src/core/state/tokens/token-table.ts'
import { JournalIo } from '../../../packages/replica/src/core/journal/journal-io.ts'
import { decodeMark, markFrom } from '../../../packages/replica/src/core/journal/mark.ts'
import { encodeSummaries } from '../../../packages/replica/src/core/journal/summary.ts'
import { isPacked } from '../../../packages/replica/src/core/journal/values/packing.ts'
import { ValueStore } from '../../../packages/replica/src/core/journal/values/value-store.ts'
import { ChunkPacker } from '../../../packages/replica/src/core/storage/snapshot/chunk-packer.ts'
import { ClerkTable } from '../../../packages/replica/src/core/state/exactly-once.ts'
import { portableOffer } from '../../../packages/replica/src/core/parts/transfer/offer.ts'
import { SnapshotLoader } from '../../../packages/replica/src/core/storage/snapshot/snapshot-loader.ts'
import { StateImage } from '../../../packages/replica/src/core/storage/snapshot/state-image.ts'

interface Snapshot {
  readonly header: SnapshotHeader
  readonly chunks: readonly Uint8Array[]
}

export class JournaledMachine {
  readonly disk = new JournalContent()
  /** The operations so far. That of index `i` is at `i - 1`, and is applied at the time `10 * i`. */
  readonly log: Uint8Array[] = []
  readonly problems: string[] = []
  /** The number of reads from the disk. */
  reads = 0
  /** While this is true, the disk executes no request. */
  isDiskStalled = false
  machine!: KvMachine
  journal!: Journal
  io!: JournalIo
  #snapshot: Snapshot | undefined
  #ids = 0
  #isCapturing = false
  readonly #changeBytes: number
  readonly #historyBytes: number
  readonly #hasValueFiles: boolean
  readonly #out = new Writer()

  constructor(changeBytes: number, historyBytes: number, hasValueFiles = false) {
    this.#hasValueFiles = hasValueFiles
    this.#changeBytes = changeBytes
    this.#historyBytes = historyBytes
    this.#load()
  }

  /** Returns the reply. */
  apply(operation: Uint8Array): Uint8Array {
    const problem = this.machine.validateOperation(operation, 0, operation.length)
    if (problem !== undefined) throw new Error(problem)
    return this.#apply(this.log.push(operation))
  }

  /** Repeats the query while `isUnfinished` holds for its reply, and loads the blocks that it waits for. */
  read(query: Uint8Array, isUnfinished: (reply: Uint8Array) => boolean): Uint8Array {
    for (let tries = 0; tries < 10_000; tries++) {
      const reply = this.readOnce(query)
      if (!isUnfinished(reply)) return reply
    }
    throw new Error('the query never finishes')
  }

  /** Like a replica, repeats the query once the block that it wants is in memory. */
  readOnce(query: Uint8Array): Uint8Array {
    const position = { nextIndex: this.log.length + 1, elapsedMs: 10 * this.log.length }
    for (let isRepeated = false; ; isRepeated = true) {
      this.#out.reset()
      this.machine.read(query, 0, query.length, this.#out, position)
      const reply = this.#takeReply()
      const { wanted } = this.journal
      this.journal.wanted = undefined
      if (wanted === undefined || isRepeated) return reply
      this.#fetch(wanted)
    }
  }

  /** Returns what a watcher of everything receives from the journal's floor on. */
  changes(): Change[] {
    const { journal } = this
    const changes: Change[] = []
    for (let at = journal.blockStartOf(journal.floor); at < journal.end;) {
      if (!journal.isLoaded(at)) this.#fetch(at)
      at = journal.scan(Math.max(at, journal.start), journal.end, Infinity, (b, start, end) => {
        return changes.push(...readChanges(b.slice(start, end), 0, end - start)) > 0
      })
    }
    return changes.filter(({ index }) => index >= journal.floor)
  }

  /** `meanwhile` runs after the snapshot has begun, and before any key is captured. */
  snapshot(meanwhile?: () => void): Snapshot {
    const index = this.log.length + 1
    const state = { table: new ClerkTable(nodeBytes), tokens: new TokenTable(), changes: this.journal }
    const image = new StateImage({ ...state, machine: this.machine }, index, 10 * this.log.length, nodeBytes)
    let marks: Pick<SnapshotHeader, 'journal' | 'values'> | undefined
    this.io.mark(10 * this.log.length, (durable) => (marks = durable))
    const summaries = encodeSummaries(this.journal.blocks)
    this.#isCapturing = true
    meanwhile?.()
    this.#isCapturing = false
    const chunks: Uint8Array[] = []
    for (let chunk = image.next(); chunk !== undefined; chunk = image.next()) chunks.push(chunk)
    this.runRequests()
    const sizes = { chunks: chunks.length, totalBytes: image.totalBytes }
    const header = {
      snapshotId: `s${index}`,
      index,
      lineage: [],
      ...sizes,
      digest: this.machine.digest,
      ...marks,
      summaries,
    }
    this.disk.reclaim(header, chunks)
    return (this.#snapshot = { header, chunks })
  }

  /** Garbles what has not been synced, and restarts from the last snapshot and the log. */
  crash(): void {
    const extents = [...this.disk.extentsById.values(), this.disk.values.extents].flat()
    for (const { bytes, isDurable } of extents) if (!isDurable) bytes.fill(0xff, 3)
    this.#load()
  }

  /** Restarts from a snapshot that holds the history in the portable format. */
  convert(): void {
    const { header, chunks } = this.snapshot()
    const offer = portableOffer(header, markFrom(decodeMark(header.journal!), this.journal.start), nodeBytes)
    const history = Array.from({ length: offer.header.chunks - chunks.length }, (_, i) => {
      const extent = offer.extentOf(chunks.length + i)
      const block = extent && this.disk.readBlock(offer.journalId, extent.at, extent.length)
      for (const gap of block?.gaps ?? []) this.disk.values.read(gap, block!.bytes, gap.at)
      return offer.chunk(chunks.length + i, block?.bytes)!
    })
    this.#snapshot = {
      header: offer.header,
      chunks: [...chunks.map((chunk) => this.disk.withValues(chunk)), ...history],
    }
    this.#load()
  }

  #load(): void {
    const machine = (this.machine = new KvMachine(nodeBytes, [], this.#historyBytes))
    const options = { disk: this.disk.values, minBytes: 32, cacheBytes: 1_000, startBytes: 100, bufferBytes: 200 }
    const values = this.#hasValueFiles ? new ValueStore(options, nodeBytes) : undefined
    this.disk.values.truncate(this.#snapshot?.header.values?.end ?? 0)
    values?.open()
    values?.job.begin('entry', this.#out)
    const journal = (this.journal = new Journal(this.#changeBytes, ++this.#ids, values))
    machine.use(machine.versions.at(-1)!)
    machine.journalUser.attach(journal)
    const { header, chunks = [] } = this.#snapshot ?? {}
    if (header !== undefined) {
      const loader = new SnapshotLoader(new ClerkTable(nodeBytes), new TokenTable(), machine, journal, nodeBytes)
      // Values arrive in the files as in a transfer, or in memory as from the store of an earlier release.
      const packer = values && this.#ids % 2 === 0 ? new ChunkPacker(values, machine.journalUser.values!) : undefined
      for (const chunk of chunks) loader.add(packer === undefined || isPacked(chunk) ? chunk : packer.pack(chunk))
      for (const steps = loader.finish(header); steps.next().done !== true;);
      journal.dropBefore(this.disk.startFor(header))
    }
    this.io = new JournalIo(journal, this.#changeBytes, nodeBytes)
    this.io.onProblem = (reason) => this.problems.push(reason)
    this.runRequests()
    for (let index = header?.index ?? 1; index <= this.log.length; index++) this.#apply(index)
  }

  #apply(index: number): Uint8Array {
    const operation = this.log[index - 1]!
    this.#out.reset()
    this.journal.index = index
    this.machine.apply(index, 10 * index, operation, 0, operation.length, this.#out, this.journal)
    const reply = this.#takeReply()
    if (index % 5 === 0 && this.journal.values?.accepts() === true && !this.#isCapturing)
      this.machine.journalUser.values!.move(undefined)
    this.runRequests()
    return reply
  }

  #takeReply(): Uint8Array {
    if (this.journal.values !== undefined) finish(this.journal.values.job.completeReply(true))
    return this.#out.take()
  }

  #fetch(position: number): void {
    this.io.whenLoaded(position, () => undefined)
    this.runRequests()
  }

  runRequests(): void {
    if (this.isDiskStalled) return
    for (let effects = this.io.take(); effects.length > 0; effects = this.io.take()) {
      for (const { token, request } of effects) {
        if (request.op === 'read') this.reads++
        this.io.onDone({ kind: 'journalDone', token, bytes: this.disk.execute(request) })
      }
    }
  }
}
