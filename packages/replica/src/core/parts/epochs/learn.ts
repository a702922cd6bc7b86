// LEARN (PROTOCOL 2.2): a future member copies the committed log of the running epoch before writes are paused, so that
// ENTER has little to transfer. The config leader sends LEARN repeatedly, and the replica catches up further each time.
// A removed member does the same on probation (S5), but copies no snapshot, because it may be too sick ever to finish.
import { lastOf, SHORT_ROUND_MS } from '@coppice/protocol'
import type { ConfigToReplica, Index, Lineage, Millis, NodeId, ReplicaToConfig } from '@coppice/protocol'
import type { Fetch } from '../transfer/fetch.ts'
import type { Install } from './install.ts'
import { reportFork, truncation } from './divergence.ts'
import { commonEnd, lineageBelow } from '../../storage/log/lineage.ts'
import { refusalOfRestored } from '../../storage/restored.ts'
import { segmentStart } from '../../storage/log/plan-delta.ts'
import type { Membership } from './membership.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'disk' | 'lifecycle' | 'log' | 'options' | 'recovered' | 'role' | 'state' | 'step'>
type LearnMessage = Extract<ConfigToReplica, { kind: 'learn' }>
type LearnReply = Extract<ReplicaToConfig, { kind: 'learnReply' }>

/** If only a snapshot can repair this replica, returns the lowest index that the snapshot may have. */
export function leastSnapshot({ role, state }: Pick<Services, 'role' | 'state'>): Index | undefined {
  const { rebuildAfter } = state
  return role.hasUncommittedSkip ? role.commitIndex : rebuildAfter && Math.max(rebuildAfter + 1, role.commitIndex)
}

export class Learning {
  /** The time of the last LEARN of an attempt. */
  askedAt: Millis = -Infinity
  readonly #s: Needs
  readonly #fetch: Fetch
  readonly #membership: Membership
  readonly #install: Install
  #isOnProbation = false
  #attempt = ''
  #state: LearnReply['state'] = 'learning'
  #reason = ''
  #how: LearnReply['how'] = 'none'
  #bytes = 0
  #running = false
  /** The source of the running fetch. */
  #source: NodeId | '' = ''

  constructor(s: Needs, fetch: Fetch, membership: Membership, install: Install) {
    this.#s = s
    this.#fetch = fetch
    this.#install = install
    this.#membership = membership
  }

  onLearn(from: NodeId, m: LearnMessage): void {
    const s = this.#s
    // A standby follows the log by itself (F1).
    if (m.standby === true && s.role.follows) return
    if (m.standby !== true) this.askedAt = s.step.now
    if (m.attempt !== this.#attempt) {
      this.#attempt = m.attempt
      this.#state = 'learning'
      this.#reason = ''
      // This core may have been built from a snapshot that was fetched in this attempt.
      const installed = s.recovered.snapshotId.startsWith(`${this.#name}.`)
      // The bytes that were copied on probation count towards the attempt in which it joins.
      if (!this.#isOnProbation) {
        this.#how = installed ? 'full' : 'none'
        this.#bytes = installed ? s.log.snapshotBytes : 0
      }
      if (this.#isOnProbation || m.standby === true) this.stop()
      this.#isOnProbation = m.standby === true
    }
    // A member of the named epoch, or of a later one, does not learn, because it gets its log from its primary.
    if (s.role.meta.epoch >= m.epoch)
      return this.#answer(from, m, 'failed', `this replica is already in epoch ${s.role.meta.epoch}`)
    // The replica is processing an ENTER for a later epoch.
    if (s.role.meta.sealedFor > m.epoch)
      return this.#answer(from, m, 'failed', `this replica is sealed for epoch ${s.role.meta.sealedFor}`)
    const refusal = refusalOfRestored(s.role.meta)
    if (refusal !== undefined) return this.#answer(from, m, 'failed', refusal)
    if (m.source.id === s.options.id)
      return this.#answer(from, m, 'failed', 'this replica cannot copy the state from itself')
    this.#membership.address(m.source)
    // The epoch in the message is running without this server, so the server gives up any role that it had or was about
    // to take.
    this.#membership.retire()
    this.#install.abort()
    // Switch to the new source only if the current source is delivering nothing, which can mean that it has died or has
    // restarted with an empty disk. A source that is delivering is kept, because part of its snapshot may already have
    // arrived.
    if (this.#running && m.source.id !== this.#source && this.#fetch.isFruitless) this.stop()
    // If the state was discarded for a snapshot that never arrived, it must be reloaded first. The next LEARN then
    // continues with the reloaded state.
    if (!this.#running && this.#state !== 'failed' && s.lifecycle.recallState()) return
    if (this.#running) this.#fetch.alsoFrom(m.source.id)
    else if (this.#state !== 'failed' && s.state.rebuildAfter !== undefined) this.#bringSnapshot(m.source.id)
    else if (this.#state !== 'failed') this.#bringLog(m.source.id)
    this.#answer(from, m, this.#state, this.#reason)
  }

  /** Called on SEAL or ENTER: learning stops with the data that has arrived so far. */
  stop(): void {
    if (this.#running) this.#fetch.stop()
    this.#running = false
  }

  #bringLog(source: NodeId): void {
    const s = this.#s
    if (s.role.hasUncommittedSkip) return this.#bringSnapshot(source)
    this.#running = true
    this.#source = source
    const begunAt = s.step.now
    this.#fetch.begin({
      what: 'log',
      mayLoseLog: this.#isOnProbation,
      sources: [source],
      to: Infinity,
      committedOnly: true,
      lineage: undefined,
      name: '',
      rebuild: false,
      done: () => {
        this.#running = false
        // R6: the log has grown during a long round, and ENTER would copy the rest while writes are paused.
        const isClose = this.#fetch.bytes === 0 || s.step.now - begunAt <= SHORT_ROUND_MS
        if (isClose) this.#state = 'ready'
        this.#count()
      },
      failed: (reason, detail, lineage) => {
        this.#running = false
        this.#count()
        if (reason === 'compacted') this.#bringSnapshot(source)
        else if (reason !== 'mismatch') this.#fail(detail)
        else {
          const problem = this.cutBack(lineage)
          if (problem !== undefined) this.#fail(problem)
        }
      },
    })
    if (this.#bytes === 0 && !this.#isOnProbation)
      s.step.event('transferBegun', { how: 'learn', from: s.log.nextIndex, source })
  }

  #bringSnapshot(source: NodeId): void {
    if (this.#isOnProbation) return void (this.#state = 'failed')
    this.#running = true
    this.#source = source
    this.#how = 'full'
    this.#fetch.begin({
      what: 'snapshot',
      sources: [source],
      to: Infinity,
      committedOnly: true,
      lineage: undefined,
      name: this.#name,
      rebuild: true,
      minIndex: leastSnapshot(this.#s),
      done: () => {},
      failed: (reason, detail) => {
        this.#running = false
        // The source has no usable snapshot at the moment, but will have one shortly. The next LEARN asks again.
        if (reason !== 'noSnapshot') this.#fail(detail)
      },
    })
  }

  /**
   * Called when the end of this log differs from the source's log, which happens when only some of an epoch's entries
   * survived a reconfiguration. Truncates this log where it parts from `theirs`, the source's lineage. Without
   * it, the last epoch's entries are removed, and the next LEARN shows whether more must be.
   * The log is never truncated below the known commit index, because that would hide a data loss (D4). Returns the reason
   * if it cannot be truncated.
   */
  cutBack(theirs: Lineage | undefined): string | undefined {
    const s = this.#s
    const { meta, commitIndex } = s.role
    const end = s.log.nextIndex
    const to =
      theirs === undefined
        ? Math.max(segmentStart(meta.lineage, end - 1), commitIndex)
        : commonEnd(meta.lineage, theirs, end)
    if (theirs !== undefined && (to === end || lastOf(theirs)[0] < s.role.epochAt(end - 1)))
      return 'the log of the source is older than that of this replica'
    if (to < commitIndex) reportFork(s, to)
    if (to < commitIndex || to === end) {
      s.step.event('dataLossSuspected', {
        reason: 'divergence below a committed index',
        commitIndex: s.role.commitIndex,
        index: to,
      })
      return 'divergence below a committed index: data loss suspected'
    }
    s.role.updateMeta({ lineage: lineageBelow(s.role.meta.lineage, to), rewoundIn: s.role.meta.epoch })
    s.disk.write([truncation(s, to, to), { kind: 'meta', meta: s.role.meta }], -1)
    s.lifecycle.reloadWhenDurable()
    return undefined
  }

  /** The prefix of the names of the snapshots that are fetched in this attempt. */
  get #name(): string {
    let hash = 0
    for (let i = 0; i < this.#attempt.length; i++) hash = (Math.imul(hash, 31) + this.#attempt.charCodeAt(i)) >>> 0
    return `l${hash.toString(36)}`
  }

  #count(): void {
    if (this.#how === 'none' && this.#fetch.bytes > 0) this.#how = 'delta'
    this.#bytes += this.#fetch.bytes
  }

  #fail(reason: string): void {
    this.#state = 'failed'
    this.#reason = reason
    this.#s.step.event('transferRefused', { reason })
  }

  #answer(to: NodeId, m: LearnMessage, state: LearnReply['state'], reason: string): void {
    if (this.#isOnProbation) return
    const { group } = this.#s.role.meta
    const { attempt } = m
    const running = this.#running ? this.#fetch.bytes : 0
    const how = this.#how === 'none' && running > 0 ? 'delta' : this.#how
    const { nextIndex } = this.#s.log
    const bytes = this.#bytes + running
    const { missingBytes } = this.#s.recovered.changes
    const history = missingBytes > 0 && { missingHistory: missingBytes }
    this.#s.step.send(to, { kind: 'learnReply', group, attempt, state, reason, nextIndex, how, bytes, ...history })
  }
}
