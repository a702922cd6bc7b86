// Runs production's store alone on the simulated disk, without cores and without a network. It makes every kind of write that
// a core can, and ends the process after a few dozen calls, often right after a directory has changed. Each restart checks the
// store's promises, so one run checks as many crashes as dozens of seeds of a cluster.
import { formatMeta, type DiskWrite, type JournalRequest, type SnapshotHeader } from '@coppice/replica'
import { MemoryFiles } from '@coppice/runtime/internal/memory'
import { check, Kernel, Prng, ReplicaStore, setTraps, Violation } from '@coppice/sim/internal/kit'
import { bytesIn, gapsOf, withList } from '../../packages/replica/src/core/journal/values/packing.ts'
import { RealStore } from '../../packages/sim/src/shell/real-store.ts'
import type { Recovered } from '../../packages/sim/src/hosts/host-disk.ts'
import { recordOf } from '../replica/shell/support/records.ts'
import type { StoreRunName } from './mutants/mutant.ts'

const PROCESSES = 60
const MAX_LIVE_VALUES = 12

/** The syncs of one part of the store can hide those that another lacks, so most runs use only some parts. */
const FOCUSES: Record<StoreRunName, { readonly parts: readonly Part[]; readonly directories: readonly string[] }> = {
  'log-alone': { parts: ['log'], directories: ['log', 'set-aside'] },
  'journal-alone': { parts: ['journal'], directories: ['journal'] },
  'values-alone': { parts: ['values'], directories: ['', 'values'] },
  'store-alone': { parts: ['log', 'journal', 'values'], directories: ['', 'log', 'set-aside', 'journal', 'values'] },
}

type Part = 'log' | 'journal' | 'values'
type Focus = (typeof FOCUSES)[StoreRunName]
type Value = { readonly address: number; readonly length: number }

/** Runs one seed. As with `runSeed`, a violation is returned in the result. */
export async function runStore(
  name: StoreRunName,
  seed: number,
): Promise<{ readonly violation: Violation | undefined; readonly steps: number }> {
  const run = new StoreRun(new Prng(seed), FOCUSES[name])
  const removeTraps = setTraps()
  try {
    for (let i = 0; i < PROCESSES; i++) await run.runProcess()
    return { violation: undefined, steps: run.kernel.steps }
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    return { violation: error, steps: run.kernel.steps }
  } finally {
    removeTraps()
  }
}

class StoreRun {
  readonly kernel = new Kernel()
  readonly random: Prng
  readonly focus: Focus
  /** The writes that the store has acknowledged. */
  readonly model = new ReplicaStore('r1', 'main', 'store', () => undefined)
  readonly store: RealStore
  /** Gives names to snapshots and journals, and distinct bytes to everything. */
  count = 0
  journalId = 0
  #wasKilled = false

  constructor(random: Prng, focus: Focus) {
    this.focus = focus
    this.random = random
    this.store = new RealStore({
      kernel: this.kernel,
      random: random.fork(),
      latencyMs: 1,
      store: this.model,
      post: (run) => run(),
    })
  }

  async runProcess(): Promise<void> {
    const { kernel, random, store } = this
    const process = new Writer(this)
    store.load((found) => {
      this.#checkOverlaps()
      process.start(found)
    })
    // The unsynced data of a killed process is at risk only until its successor syncs it.
    const isBrief = this.#wasKilled && random.chance(0.5)
    let lastStep = kernel.steps + random.exponential(isBrief ? 40 : random.pick([30, 300, 1_500]))
    const [watched, endsAtChange] = [random.pick(this.focus.directories), random.pick([0, 0.1, 0.5])]
    const listing = (): string[] => new MemoryFiles(store.disk).listSync(watched)
    let names = listing()
    const until = kernel.now + 600_000
    await kernel.run(until, () => {
      if (process.failure !== undefined) throw process.failure
      if (process.repair !== undefined) return process.repair === 'done'
      const before = names
      names = listing()
      const isRename = names.length === before.length
      if (names.join() !== before.join() && random.chance(isRename ? 0.3 : endsAtChange))
        lastStep = Math.min(lastStep, kernel.steps + random.pick([0, random.exponential(25)]))
      return kernel.steps >= lastStep
    })
    check(kernel.now < until, 'I10', () => 'the store does not complete a write')
    process.hasEnded = true
    store.isFull = store.isFull && random.chance(0.5)
    this.#wasKilled = process.repair !== 'done' && !isBrief && random.chance(0.6)
    store.crash(!this.#wasKilled)
  }

  /** A file that overlaps promised bytes would hide them, or be hidden, after the next append. */
  #checkOverlaps(): void {
    const files = new MemoryFiles(this.store.disk)
    const prefix = `${this.journalId.toString(16).padStart(8, '0')}-`
    const promisedEnd = this.model.journal.extentsById.get(this.journalId)?.at(-1)?.at ?? 0
    let end = 0
    for (const name of files
      .listSync('journal')
      .filter((each) => each.startsWith(prefix))
      .sort()) {
      const at = Number.parseInt(name.slice(prefix.length))
      check(at >= end || at > promisedEnd, 'disk', () => `the journal's file ${name} overlaps an earlier one`)
      end = at + files.statSync(`journal/${name}`).size
    }
  }
}

/** The writes of one process. A call that is in flight at a crash never resolves. */
class Writer {
  hasEnded = false
  failure: unknown
  /** A damaged file has no second copy here, so the power fails only when the store has repaired it. */
  repair: 'running' | 'done' | undefined
  readonly #run: StoreRun
  readonly #random: Prng
  #turn = Promise.resolve()
  #logEnd = 0
  #valuesEnd = 0
  #values: Value[] = []

  constructor(run: StoreRun) {
    this.#run = run
    this.#random = run.random
  }

  start({ values, chunks }: Recovered): void {
    this.#logEnd = this.#run.model.end
    this.#valuesEnd = values.end
    this.#values = chunks.flatMap((chunk) => [...gapsOf(chunk)])
    const steps = {
      log: () => this.#changeLog(),
      journal: () => this.#changeJournal(),
      values: () => this.#changeValues(),
    }
    const all = [...this.#run.focus.parts.map((part) => steps[part]), () => this.#changeSpace()]
    for (const step of all) this.#repeat(step).catch((error: unknown) => (this.failure = error))
  }

  async #repeat(step: () => Promise<unknown>): Promise<never> {
    // The store reclaims space once a second, so some processes must be slow.
    const meanMs = this.#random.pick([0.5, 10, 100])
    for (;;) {
      await step()
      await this.#sleep(this.#random.exponential(meanMs))
    }
  }

  async #changeSpace(): Promise<void> {
    const { store } = this.#run
    await this.#sleep(this.#random.exponential(store.isFull ? 300 : 4_000))
    store.isFull = !store.isFull && this.repair === undefined
  }

  async #changeValues(): Promise<void> {
    const dice = this.#random.next()
    if (dice < 0.7) return this.#appendValues()
    if (dice < 0.75) return this.#keepValues()
    if (dice < 0.77) return this.#damageValues()
    return this.#alone(() => this.#takeSnapshot())
  }

  async #changeLog(): Promise<void> {
    const dice = this.#random.next()
    await this.#turn
    // Records are written without waiting, as they are by a core.
    if (dice < 0.55) return void this.#write(...Array.from({ length: 1 + this.#random.int(3) }, () => this.#record()))
    if (dice < 0.6) return this.#write(this.#meta())
    if (dice < 0.8) return this.#write(this.#record(), this.#meta())
    const hasValues = this.#run.focus.parts.includes('values')
    return this.#alone(() => (dice < 0.9 || hasValues ? this.#truncate() : this.#takeSnapshot()))
  }

  /** A core takes no snapshot of entries that it truncates. */
  #alone(work: () => Promise<void>): Promise<void> {
    this.#turn = this.#turn.then(() => new Promise<void>((resolve) => this.#run.store.drained(resolve))).then(work)
    return this.#turn
  }

  async #truncate(): Promise<void> {
    const { model } = this.#run
    const from = this.#random.pick(model.records.filter(({ firstIndex }) => firstIndex >= model.emptyEnd))?.firstIndex
    if (from === undefined) return
    this.#logEnd = from
    return this.#write(
      { kind: 'cutSuffix', from, ...(this.#random.chance(0.7) && { setAsideFrom: from }) },
      this.#meta(),
    )
  }

  #record(): DiskWrite {
    const entries = 1 + this.#random.int(3)
    this.#logEnd += entries
    return recordOf(this.#logEnd - entries, entries, this.#random.pick([60, 60, 200, 600]), ++this.#run.count % 256)
  }

  #meta(): DiskWrite {
    return { kind: 'meta', meta: { ...formatMeta(this.#run.model.meta), sealedFor: ++this.#run.count } }
  }

  async #appendValues(): Promise<void> {
    const parts = Array.from({ length: 1 + this.#random.int(3) }, () => this.#bytes())
    if (!(await this.#request({ op: 'appendValues', address: this.#valuesEnd, parts }))) return
    for (const { length } of parts) {
      this.#values.push({ address: this.#valuesEnd, length })
      this.#valuesEnd += length
    }
    while (this.#values.length > MAX_LIVE_VALUES) this.#values.splice(this.#random.int(this.#values.length), 1)
  }

  async #keepValues(): Promise<void> {
    await this.#request({ op: 'syncValues' })
    await this.#request({ op: 'keepValues', end: this.#valuesEnd })
  }

  async #takeSnapshot(): Promise<void> {
    const [snapshotId, index, values] = [`s${++this.#run.count}`, this.#run.model.end, this.#values]
    const gaps = values.map(({ address, length }, i) => ({ address, length, crc: 0, at: bytesIn(values.slice(0, i)) }))
    const bytes = withList(gaps, 0)
    const mark = { end: this.#valuesEnd, bytes: bytesIn(values), open: [] }
    const header: SnapshotHeader = {
      snapshotId,
      index,
      lineage: [[0, 0]],
      chunks: 1,
      totalBytes: mark.bytes,
      digest: '',
      values: mark,
    }
    await Promise.all([
      this.#request({ op: 'syncValues' }),
      this.#write({ kind: 'snapshotChunk', snapshotId, chunk: 0, bytes }),
    ])
    await this.#write({ kind: 'snapshotCommit', header })
    if (this.#random.chance(0.8)) await this.#write({ kind: 'cutPrefix', below: index })
  }

  /** Deletes a value file, or destroys the index of a compacted one, and lets the scrub write it again. */
  async #damageValues(): Promise<void> {
    const { store } = this.#run
    const files = new MemoryFiles(store.disk)
    const name = this.#random.pick(files.listSync('values').filter((each) => each.endsWith('.values')))
    // A file that is being compacted would carry the damage into its successor.
    if (name === undefined || store.isFull || store.disk.find('values/compaction.tmp') !== undefined) return
    this.repair = 'running'
    const { scrub } = store.opened!
    await scrub.attach({ onDamaged: () => true, warn: (message) => (this.failure = new Violation('disk', message)) })
    if (name.includes('-') && this.#random.chance(0.5)) {
      if (store.disk.find(`values/${name}`) !== undefined) store.disk.damage(`values/${name}`, 8, 0xff)
    } else {
      await files.remove(`values/${name}`)
      await files.syncDirectory('values')
    }
    await this.#request({ op: 'checkMetadata' }, /is damaged/)
    // Compaction has replaced the file instead, and the new name is not durable yet.
    if (store.disk.find(`values/${name}`) === undefined) await files.syncDirectory('values')
    this.repair = 'done'
  }

  async #changeJournal(): Promise<unknown> {
    const run = this.#run
    const id = run.journalId
    const extents = run.model.journal.extentsById.get(id) ?? []
    const [first, last, some] = [extents[0], extents.at(-1), this.#random.pick(extents)]
    const end = last === undefined ? 100_000 : last.at + last.bytes.length
    const dice = this.#random.next()
    if (dice < 0.45 || first === undefined)
      return this.#request({
        op: 'append',
        id,
        at: end,
        bytes: this.#bytes(),
        holeBytes: this.#random.pick([0, 0, 70]),
      })
    if (dice < 0.7) return this.#request({ op: 'sync', id })
    if (dice < 0.74) return this.#request({ op: 'drop', id, below: some.at })
    if (dice < 0.86) return this.#request({ op: 'append', id, at: some.at, bytes: this.#bytes() })
    if (dice < 0.96) {
      // A fill either repairs a block, or copies an older one.
      const bytes = this.#random.chance(0.5) ? this.#bytes() : undefined
      const at = bytes === undefined ? some.at : first.at - bytes.length
      return this.#request({ op: 'fill', id, at, blocks: [bytes ?? this.#bytes(some.bytes.length)] })
    }
    // A snapshot from another replica brings a new journal, which takes over the blocks of the old one.
    await this.#request({ op: 'sync', id })
    const next = ++run.count
    if (!(await this.#request({ op: 'link', id: next, source: id, from: first.at, to: end }))) return undefined
    await this.#request({ op: 'sync', id: next })
    run.journalId = next
    return this.#request({ op: 'keep', id: next })
  }

  #bytes(length = 32 + this.#random.int(150)): Uint8Array {
    const first = ++this.#run.count
    return Uint8Array.from({ length }, (_, i) => 1 + ((first * 7 + i) % 255))
  }

  #write(...writes: DiskWrite[]): Promise<void> {
    return new Promise((resolve) => this.#run.store.write(writes, resolve))
  }

  /** Resolves to false if the request has failed in a way that is expected. */
  #request(request: JournalRequest, expected = /ENOSPC/): Promise<boolean> {
    return new Promise((resolve) =>
      this.#run.store.journal({ kind: 'journal', token: 0, request }, ({ error }) => {
        check(error === undefined || expected.test(error), 'disk', () => `the request ${request.op} fails: ${error}`)
        resolve(error === undefined)
      }),
    )
  }

  #sleep(ms: number): Promise<void> {
    const { kernel } = this.#run
    return new Promise((resolve) =>
      kernel.after(ms, () => {
        kernel.touchClients()
        if (!this.hasEnded) resolve()
      }),
    )
  }
}
