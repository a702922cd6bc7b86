// Entries that are in the log but have not been applied yet. The disk and the other members need only an entry's bytes,
// so the replica defers applying an entry until its batch has been sent, and then applies it in slices (PROTOCOL 5 R10).
// Whatever uses the state either waits until no entry is pending, or calls `settle`, so the delay is not observable.
// An entry that waits for a value (V3) holds up the later ones, and `settle` cannot finish it.
import { RECORD_HEADER_BYTES, RUN_OUTCOMES, RUN_TOKENS } from '@coppice/protocol'
import type { ClerkId, RecordHeader } from '@coppice/protocol'
import type { Applier } from '../state/apply.ts'
import type { Job } from '../state/slicing.ts'
import { scanRecord } from '../state/supervision.ts'
import { SLICE } from '../tuning.ts'

interface Pending {
  readonly job: Job
  readonly record?: { readonly header: RecordHeader; readonly bytes: Uint8Array }
}

const NEVER_WAITS = { isWaiting: false }

export class DueEntries {
  /** Whether any job is unfinished. */
  any = false
  /** How often jobs have run. While it stays the same, no entry is applied. */
  runs = 0
  /** While the first job waits for a value, the next slice would achieve nothing. */
  first: { readonly isWaiting: boolean }
  readonly #applier: Applier
  readonly #sliceWork: number
  /** The jobs from `#next` on are unfinished. Only the first of them may have begun. */
  #list: Pending[] = []
  #next = 0
  #finishedJobs = 0
  /** The value of `#finishedJobs` at which all token changes have been applied. */
  #tokensSettledAt = 0
  /** Each task is due once `#finishedJobs` has reached `after`. */
  readonly #tasks: { readonly after: number; readonly run: () => void }[] = []
  /** The tasks that wait until no entry is pending. */
  readonly #deferred: (() => void)[] = []
  #isRunning = false
  /** The work that the current slice may still do. */
  #left: number
  /**
   * The clerks whose requests are waiting to be applied. One event loop turn can bring requests from thousands of
   * clerks.
   */
  readonly #clerks = new Set<ClerkId>()
  /** The size of the records that were queued since the list was last empty. They may contain entries of any clerk. */
  #recordEntries = 0
  #recordBytes = 0
  /** The work that those records have taken so far. */
  #recordWork = 0

  constructor(applier: Applier, sliceWork: number = SLICE.work) {
    this.#applier = applier
    this.first = applier.job ?? NEVER_WAITS
    this.#sliceWork = this.#left = sliceWork
  }

  /** Whether further work must wait for the next slice. */
  get isSpent(): boolean {
    return this.#isRunning ? this.#applier.work >= this.#applier.pauseAt : this.#left <= 0 || this.first.isWaiting
  }

  /** Whether the log has a token change that this replica does not enforce yet. */
  get owesTokenChange(): boolean {
    return this.#finishedJobs < this.#tokensSettledAt
  }

  /** Whether entries wait for the next slice. The state may then be in the middle of an entry. */
  get isBehind(): boolean {
    return (this.#left <= 0 && this.any) || this.first.isWaiting
  }

  /** Whether records have arrived faster than they are applied, for too long. */
  get isOverfull(): boolean {
    const isLarge = this.#recordEntries > SLICE.maxBehindEntries || this.#recordBytes > SLICE.maxBehindBytes
    return (isLarge || this.#recordWork > SLICE.maxBehindWork) && this.isBehind
  }

  /** Starts a new slice. Other inputs must have had their turn since the last one. */
  nextSlice(): void {
    this.#left = this.#sliceWork
  }

  /** Charges the current slice for work outside the state machine. */
  spend(work: number): void {
    this.#left -= work
  }

  /** Queues a job that needs the state, to run after all pending entries. */
  add(job: Job): void {
    this.#list.push({ job })
    this.any = true
  }

  /**
   * Queues a short task that needs the state, to run after the entries that are pending now. It is not a job, because it
   * may have effects, and whoever reads the state finishes the jobs, even outside a step.
   */
  between(run: () => void): void {
    this.#tasks.push({ after: this.#queuedJobs, run })
  }

  get #queuedJobs(): number {
    return this.#finishedJobs + this.#list.length - this.#next
  }

  /**
   * Defers a task that would call `settle`, unless the pending entries fit into the current slice. Returns whether it did.
   * Only a primary may wait like this, because it admits no entries while it is behind.
   */
  deferIfBehind(retry: () => void): boolean {
    if (this.#deferred.length === 0 && this.advance()) return false
    this.#deferred.push(retry)
    return true
  }

  get deferredTasks(): number {
    return this.#deferred.length
  }

  get hasTasks(): boolean {
    return this.#tasks.length > 0 || this.#deferred.length > 0
  }

  /** Like `advance`, and runs the due tasks between two jobs. Call it only within a step. */
  advanceWithTasks(): boolean {
    if (this.any) this.#runFor(this.#left, true)
    else this.#runDueTasks()
    if (!this.any && this.#deferred.length > 0) for (const retry of this.#deferred.splice(0)) retry()
    return !this.any
  }

  /** Queues the job that applies consecutive requests of this clerk. */
  run(clerkId: ClerkId, job: Job): void {
    this.add(job)
    this.#clerks.add(clerkId)
  }

  /** Queues a whole record whose header has been validated. */
  record(header: RecordHeader, bytes: Uint8Array, job = this.#applier.record(header, bytes)): void {
    this.#list.push({ job, record: { header, bytes } })
    this.any = true
    this.#recordEntries += header.entries
    this.#recordBytes += bytes.length
    // PROTOCOL 10: a replica must enforce a token change before it acknowledges it.
    if (bytes[RECORD_HEADER_BYTES] !== RUN_TOKENS) return
    this.#tokensSettledAt = this.#queuedJobs
    this.settle()
  }

  /** Yields the records that have not been applied completely, in order. */
  *records(): Generator<NonNullable<Pending['record']>> {
    for (let i = this.#next; i < this.#list.length; i++) {
      const { record } = this.#list[i]!
      if (record !== undefined) yield record
    }
  }

  /** Applies as many pending entries as the current slice allows, and returns whether none is left. */
  advance(): boolean {
    if (this.#left > 0) this.#runFor(this.#left)
    return !this.any
  }

  /**
   * Applies all pending entries, however long that takes. Returns false if one of them waits for a value. Only rare events
   * may rely on it to do any work.
   */
  settle(): boolean {
    if (this.any) this.#runFor(Infinity)
    return !this.first.isWaiting
  }

  /** Drops the unfinished jobs. The state must not be used afterwards. */
  abandon(): void {
    this.#finishedJobs = this.#queuedJobs
    this.first = NEVER_WAITS
    this.#clear()
  }

  #clear(): void {
    this.#list = []
    this.any = false
    this.#clerks.clear()
    this.#next = this.#recordEntries = this.#recordBytes = this.#recordWork = 0
  }

  /**
   * Advances if the pending entries include requests that this primary has admitted, because the replies to those
   * requests exist only once they are applied.
   */
  advanceRuns(): void {
    if (this.#clerks.size > 0) this.advance()
  }

  /** Whether a pending entry may belong to this clerk. */
  mayHaveEntriesOf(clerkId: ClerkId): boolean {
    return this.#recordEntries > 0 || this.#clerks.has(clerkId)
  }

  /** Brings the group's version up to date with the end of the log. Returns false if that must wait for a value. */
  settleVersion(): boolean {
    const switches = ({ record }: Pending): boolean =>
      record !== undefined &&
      (record.bytes[RECORD_HEADER_BYTES] === RUN_OUTCOMES ||
        scanRecord(record.header.firstIndex, record.bytes).switches.length > 0)
    return this.advance() || !this.#list.slice(this.#next).some(switches) || this.settle()
  }

  #runDueTasks(): void {
    if (!this.hasTasks) return
    const due = this.#tasks.findLastIndex(({ after }) => after <= this.#finishedJobs) + 1
    for (const { run } of this.#tasks.splice(0, due)) run()
  }

  #runFor(work: number, withTasks = false): void {
    // A running job is the one user of the state, so it need not wait for itself.
    if (!this.any || this.#isRunning || this.first.isWaiting) return
    const applier = this.#applier
    const list = this.#list
    const before = applier.work
    applier.pauseAt = before + work
    this.#isRunning = true
    this.runs++
    try {
      do {
        const { job, record } = list[this.#next]!
        const workBefore = applier.work
        const { done } = job.next()
        if (record !== undefined) this.#recordWork += applier.work - workBefore
        if (done !== true) continue
        this.#next++
        this.#finishedJobs++
        if (withTasks) this.#runDueTasks()
      } while (this.#next < list.length && applier.work < applier.pauseAt && !this.first.isWaiting)
    } finally {
      this.#isRunning = false
      applier.pauseAt = Infinity
    }
    this.#left -= applier.work - before
    if (this.#next === list.length) this.#clear()
  }
}
