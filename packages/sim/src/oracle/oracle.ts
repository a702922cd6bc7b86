// Observes everything that the cores do and compares it with the disks, to check the invariants of PROTOCOL 8 at every
// step. The oracle trusts no core's report about itself. It relies only on durable writes, messages and clocks.
import { readChanges, readRecordHeader, readU32 } from '@coppice/protocol'
import type {
  Accepted,
  BytesPort,
  ChangesMessage,
  Epoch,
  Index,
  Message,
  Millis,
  NodeId,
  ReadRepliesMessage,
  StoreId,
} from '@coppice/protocol'
import type { DiskWrite, ReplicaMeta, ReplicaView } from '@coppice/replica'
import type { ReplicaHost } from '../hosts/replica-host.ts'
import type { ReplicaStore } from '../model/replica-store.ts'
import { check } from '../kernel/violation.ts'
import { Acceptors } from './acceptors.ts'
import { Commits } from './commits.ts'
import type { PublishedChange } from './expiry.ts'
import { Journals } from './journals.ts'
import { Ledger } from './ledger.ts'
import { LogTimes } from './log-times.ts'
import { Logs } from './logs.ts'
import { Registers } from './registers.ts'
import { Standbys } from './standbys.ts'
import { TokenWitness } from './token-witness.ts'

/** Asking every part of a core whether it waits is slow, so this is done once in this many steps. */
const SCHEDULE_CHECK_STEPS = 31

export class Oracle {
  readonly acceptors = new Acceptors()
  readonly stores = new Map<string, ReplicaStore>()
  readonly registers: Registers
  readonly logs = new Logs()
  readonly times = new LogTimes()
  readonly tokens: TokenWitness
  readonly ledger: Ledger
  readonly commits: Commits
  readonly standbys: Standbys
  /**
   * Called for every change that a state machine emits, committed or not. Each replica of the newest epoch that applies
   * the change causes one call.
   */
  onChange: ((change: PublishedChange) => void) | undefined
  /** The simulated replicas. The cluster sets this field. */
  replicas: readonly ReplicaHost[] = []
  readonly #durableEpoch = new Map<string, number>()
  #steps = 0
  readonly #seenCommit = new Map<string, Index>()
  readonly #hashes = new Map<string, { hash: string; newestChange: Index | undefined; node: NodeId }>()
  readonly #bytes: BytesPort
  readonly journals: Journals
  readonly #versionOfAnswer = new Map<string, Index>()
  readonly #repliedTo = new Map<number, number>()
  /**
   * For each epoch, the log end that the epoch's primary reported after a drain. The primary sent that report before
   * its seal was durable.
   */
  readonly #drainedAt = new Map<Epoch, Index>()
  drains = 0
  undoneDrains = 0
  hashComparisons = 0
  /** The number of times that replicas reported their group as quiescent. */
  quiescentReports = 0
  /** The number of replies to requests that had already been answered. */
  repeatedReplies = 0

  constructor(bytes: BytesPort, now: () => Millis) {
    this.tokens = new TokenWitness(now, () => this.commits.chainEnd)
    this.standbys = new Standbys(now)
    this.#bytes = bytes
    this.registers = new Registers()
    this.ledger = new Ledger(bytes)
    this.journals = new Journals(bytes)
    this.commits = new Commits(this.registers, this.ledger, this.stores)
  }

  // ---- disks
  /** A config server made an accepted value durable in this store. */
  accepted(store: StoreId, accepted: Accepted): void {
    const activated = this.registers.accepted(store, accepted)
    if (activated === undefined) return
    this.commits.activated(activated)
    this.standbys.activated(activated)
    for (const replica of this.replicas) this.#lease(replica)
  }

  /** Another host runs a replica's store from now on. Neither disk need hold what the other has acknowledged. */
  replaceStore(former: ReplicaHost, host: ReplicaHost): void {
    former.store.destroyed = host.store.destroyed = true
    this.stores.set(host.storeId, host.store)
  }

  /** A replica's write is durable. */
  durable(store: ReplicaStore, write: DiskWrite): void {
    if (write.kind !== 'meta') return
    this.#meta(store, write.meta)
    // Check what `coppice recover` would claim about this store whenever its metadata is written. This covers every
    // write that shortens a log, because such a write is followed by the metadata in the same transaction.
    if (!store.destroyed) this.commits.checkClaim(store)
    const host = store.meta.standby && this.replicas.find((replica) => replica.store === store)
    if (host !== undefined) this.standbys.stored(host)
  }

  #meta(store: ReplicaStore, meta: ReplicaMeta): void {
    const before = this.#durableEpoch.get(meta.storeId) ?? 0
    check(
      store.destroyed || meta.epoch >= before,
      'I2',
      () => `${meta.id} went back from epoch ${before} to ${meta.epoch}`,
    )
    if (meta.epoch <= before) return
    this.#durableEpoch.set(meta.storeId, meta.epoch)
    // A store that lost data and then entered a new epoch is up to date again, so it no longer counts as destroyed.
    store.destroyed = store.destroyed && this.replicas.every((r) => r.store !== store)
    this.logs.entered(meta.id, meta.epoch, meta.checkpointId, meta.start)
    this.commits.entered(meta, store.end)
  }

  /** A state machine applied an operation. */
  applied(index: Index, operation: string): void {
    this.ledger.applied(index, operation)
  }

  /**
   * Called when a replica of `epoch` has applied a change. Changes from older epochs are ignored, because a deposed
   * primary still applies its own entries although they are never committed.
   */
  changed(change: PublishedChange, epoch: Epoch): void {
    if (epoch >= this.registers.epoch) this.onChange?.(change)
  }

  /**
   * Called when a state machine has answered a query. Equal answers may depend on different log entries, so the lowest
   * index is kept for each answer.
   */
  answered(answer: string, version: Index): void {
    const known = this.#versionOfAnswer.get(answer)
    if (known === undefined || version < known) this.#versionOfAnswer.set(answer, version)
  }

  // ---- messages
  /** A replica begins to write a record. */
  proposed(host: ReplicaHost, write: { readonly firstIndex: Index; readonly bytes: Uint8Array }): void {
    this.times.stamped(host, readRecordHeader(write.bytes))
    this.logs.record(host.id, write.bytes, host.view?.epochAt(write.firstIndex - 1) ?? -1)
  }

  sentByConfig(_to: NodeId, message: Message): void {
    if (message.kind === 'enter') this.registers.enterSent(message.epoch, message.checkpointId, message.prev)
  }

  sentByReplica(host: ReplicaHost, to: NodeId, message: Message): void {
    const { store } = host
    switch (message.kind) {
      case 'report':
        if (message.rests === true) this.quiescentReports++
        return
      case 'append': {
        const value = this.registers.activations.get(message.epoch)
        check(value?.members[0] === host.id, 'I2', () => {
          return `${host.id} proposes in epoch ${message.epoch}, whose primary is ${value?.members[0] ?? 'nobody: it never ran'}`
        })
        this.logs.proposes(message.epoch, `${host.id}.${host.generation}`)
        const end = this.#drainedAt.get(message.epoch)
        check(end === undefined || message.prevIndex < end, 'drain', () => {
          return `${host.id} proposes ${message.prevIndex} in epoch ${message.epoch} after it was drained at ${end}`
        })
        break
      }
      case 'appendAck':
        check(message.durableIndex <= store.end, 'I8', () => {
          return `${host.id} tells ${to} that ${message.durableIndex} is durable; its disk has ${store.end}`
        })
        break
      case 'sealReply':
        if (!message.ok) break
        // Only a drained primary may reply before its seal is durable (PROTOCOL 2.3). It must be the only process that
        // has proposed in the epoch, and all its entries must be committed.
        if (store.meta.sealedFor < message.epoch) this.#drains(host, message)
        // Compare with the highest end index that the log has ever had, not with the current end. Entering a new epoch
        // may have truncated the log in the same disk commit, but the sealed entries must have existed at some time.
        check(
          message.nextIndex <= store.highestEnd,
          'I2',
          () => `${host.id} seals at ${message.nextIndex}; its disk has ${store.end}`,
        )
        break
      case 'enterReply':
        if (!message.ok) break
        check(store.meta.epoch === message.epoch && store.meta.checkpointId === message.checkpointId, 'I2', () => {
          return `${host.id} answers ENTER(${message.epoch}) with epoch ${store.meta.epoch} on disk`
        })
        break
      default:
    }
  }

  #drains(host: ReplicaHost, message: Extract<Message, { kind: 'sealReply' }>): void {
    const { ownEpoch, nextIndex, commitIndex } = message
    const value = this.registers.activations.get(ownEpoch)
    const self = `${host.id}.${host.generation}`
    const leads = value?.members[0] === host.id && (this.logs.proposer(ownEpoch) ?? self) === self
    check(leads, 'I2', () => `${host.id} answers SEAL(${message.epoch}) before it is durable`)
    check(commitIndex === nextIndex, 'drain', () => {
      return `${host.id} is drained at ${nextIndex} and knows ${commitIndex} committed`
    })
    this.drains++
    this.#drainedAt.set(ownEpoch, nextIndex)
  }

  /**
   * Called when a primary that was asked to drain admits writes again. That is allowed only if the primary has not
   * reported the drain as complete.
   */
  drainUndone(node: NodeId, epoch: Epoch): void {
    this.undoneDrains++
    check(!this.#drainedAt.has(epoch), 'drain', () => `${node} admits again in epoch ${epoch}, in which it was drained`)
  }

  /** Checks a replica's reply to a client. The reply must not depend on any uncommitted entry (I7). */
  replied(host: ReplicaHost, message: Message): void {
    if (message.kind === 'replies') {
      this.#exposes(host, message.epoch, message.minIndex)
      const before = this.#repliedTo.get(message.clerkId) ?? 0
      const last = message.firstRequestId + message.count - 1
      if (message.firstRequestId <= before) this.repeatedReplies++
      this.#repliedTo.set(message.clerkId, Math.max(before, last))
    } else if (message.kind === 'registered') this.#exposes(host, message.epoch, message.clerkId + 1)
    else if (message.kind === 'readReplies') this.#read(host, message)
    else if (message.kind === 'changes') this.#onChangesSent(host, message)
  }

  #exposes(host: ReplicaHost, epoch: Epoch, index: Index): void {
    const entryEpoch = host.view?.epochAt(index - 1) ?? -1
    if (index <= 1 || this.commits.isCommitted(index, entryEpoch)) return
    this.commits.committed(`${host.id}'s answer`, epoch, index)
    check(this.commits.isCommitted(index, entryEpoch), 'I7', () => {
      return `${host.id} tells a clerk of entry ${index - 1} of epoch ${entryEpoch}, which is not committed`
    })
  }

  /**
   * Checks a message to a watcher. Both the changes in the message and the index that it reports as reached must be
   * committed.
   */
  #onChangesSent(host: ReplicaHost, message: ChangesMessage): void {
    this.#exposes(host, message.epoch, message.next)
    this.standbys.shows(host, message.next)
    const { buffer, start, end } = message.changes
    for (const { index } of readChanges(buffer, start, end)) this.#exposes(host, message.epoch, index + 1)
  }

  /**
   * Checks the replies to reads. For each answer, the state machine has reported the log entry on which the answer
   * depends. That entry must be committed, whatever index the reply message states.
   */
  #read(host: ReplicaHost, message: ReadRepliesMessage): void {
    this.#exposes(host, message.epoch, message.minIndex)
    this.standbys.shows(host, message.minIndex, message.ageMs)
    const { buffer, start, end } = message.replies
    for (let at = start; at < end;) {
      const length = readU32(buffer, at + 4)
      at += 8 + length
      const version = this.#versionOfAnswer.get(this.#bytes.latin1(buffer, at - length, at))
      if (version !== undefined) this.#exposes(host, message.epoch, version + 1)
    }
  }

  // ---- cores
  /** Called when a replica's core was rebuilt from its disk. Checks that the core recovered the whole log. */
  loaded(host: ReplicaHost, view: ReplicaView): void {
    this.#seenCommit.set(host.id, 0)
    this.standbys.loaded(host)
    check(
      view.nextIndex === host.store.end,
      'disk',
      () => `${host.id} recovered ${view.nextIndex}; its disk has ${host.store.end}`,
    )
  }

  /** Checks a replica's commit index and log time after every step of its core, and its lease after each new input. */
  stepped(host: ReplicaHost, isNewInput: boolean): void {
    const { view } = host
    if (view === undefined) return
    const commit = view.commitIndex
    if (commit !== this.#seenCommit.get(host.id)) {
      this.#seenCommit.set(host.id, commit)
      check(commit <= view.nextIndex, 'I7', () => `${host.id} knows ${commit} committed, has ${view.nextIndex}`)
      // Skip the check for entries that are already known to be committed. A replica that is copying the state can know
      // of commits in an epoch of which it is not a member.
      if (!this.commits.isCommitted(commit, view.epochAt(commit - 1)))
        this.commits.committed(host.id, view.meta.epoch, commit)
      this.standbys.committed(this.commits.chainEnd)
    }
    check(!view.activated || commit >= view.meta.start, 'C2', () => {
      return `${host.id} learned that epoch ${view.meta.epoch} runs from ${view.meta.start}, and knows only ${commit} committed`
    })
    this.times.stepped(host, this.registers.newest?.params.drift ?? 0)
    // The driver reports a suspension before each new input. The other steps only finish requests from before it.
    if (isNewInput) this.#lease(host)
    if (++this.#steps % SCHEDULE_CHECK_STEPS !== 0) return
    const forgotten = view.forgottenTasks
    check(forgotten.length === 0, 'I10', () => `${host.id} would never wake ${forgotten.join(', ')}`)
  }

  /** Checks I4: no replica holds a valid lease for an epoch older than the active epoch. */
  #lease(host: ReplicaHost): void {
    const { view } = host
    const chosen = this.registers.newest
    if (chosen?.params.leaseReads === false && view?.meta.epoch === chosen.epoch)
      check(!view.leaseValid(host.clock.now()), 'L5', () => `${host.id} holds a lease, although lease reads are off`)
    // Skip a host that was suspended without any clock revealing it, because its replica cannot know that the lease has
    // expired. Reads must not rely on leases on such hosts.
    if (view === undefined || view.meta.epoch >= this.registers.epoch || host.clock.deceived) return
    check(!view.leaseValid(host.clock.now()), 'I4', () => {
      return `${host.id} holds a lease for epoch ${view.meta.epoch}; chosen is ${this.registers.epoch}`
    })
  }

  /** I9: equal logs produce equal states. Compares the replicas that are, or have been, at the same (epoch, index). */
  compareHashes(): void {
    for (const host of this.replicas) {
      const { view } = host
      if (view === undefined || view.stateless || view.isBehind || view.nextIndex <= 1 || !view.settle()) continue
      const place = `${view.epochAt(view.nextIndex - 1)}/${view.nextIndex}`
      const hash = view.stateHash()
      const newestChange = this.journals.check(host)
      const seen = this.#hashes.get(place)
      if (seen === undefined) this.#hashes.set(place, { hash, newestChange, node: host.id })
      else {
        this.hashComparisons++
        check(
          seen.hash === hash && (seen.newestChange ?? newestChange) === (newestChange ?? seen.newestChange),
          'I9',
          () => `${host.id} and ${seen.node} differ in state or changes at (epoch/index) ${place}`,
        )
      }
    }
  }
}
