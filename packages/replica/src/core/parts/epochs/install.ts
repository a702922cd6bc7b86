// ENTER (PROTOCOL 2.4, 5): makes this replica's log match the log from which the new epoch starts. The replica then
// checks that it has not promised a later epoch, makes the new epoch durable, and acknowledges. If the log must be
// truncated or a snapshot installed, the replica makes that change durable and reloads its core. The remaining steps
// run when the config leader repeats the ENTER.
import { GENESIS_LINEAGE, GENESIS_NEXT, epochAt } from '@coppice/protocol'
import type { ConfigToReplica, Epoch, Index, Lineage, NodeId, ReplicaToConfig } from '@coppice/protocol'
import type { Backup } from '../writes/backup.ts'
import type { Fetch } from '../transfer/fetch.ts'
import type { ReplicaMeta } from '../../stored.ts'
import type { Lease } from '../lease.ts'
import { lineageBelow } from '../../storage/log/lineage.ts'
import { planDelta } from '../../storage/log/plan-delta.ts'
import type { DeltaPlan } from '../../storage/log/plan-delta.ts'
import { truncation } from './divergence.ts'
import type { Membership } from './membership.ts'
import type { Sealing } from './seal.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<
  Services,
  'disk' | 'lifecycle' | 'log' | 'options' | 'recovered' | 'role' | 'step' | 'time' | 'versions'
>

export type EnterMessage = Extract<ConfigToReplica, { kind: 'enter' }>
type EnterReply = Extract<ReplicaToConfig, { kind: 'enterReply' }>

interface Attempt {
  readonly message: EnterMessage
  /** The sender of the ENTER. It is notified as soon as the attempt ends, because writes are paused until then. */
  readonly from: NodeId
  /** The reason why the replica cannot enter the epoch, or '' if nothing has failed so far. */
  failure: string
}

export class Install {
  readonly #s: Needs
  readonly #fetch: Fetch
  readonly #sealing: Sealing
  readonly #membership: Membership
  readonly #backup: Backup
  readonly #lease: Lease
  #attempt: Attempt | undefined
  /**
   * How the replica caught up when it entered the epoch. The value is kept so that a repeated acknowledgement has the
   * same content.
   */
  #how: EnterReply['how'] = 'none'
  #bytes = 0

  constructor(s: Needs, fetch: Fetch, sealing: Sealing, membership: Membership, backup: Backup, lease: Lease) {
    this.#s = s
    this.#fetch = fetch
    this.#sealing = sealing
    this.#membership = membership
    this.#backup = backup
    this.#lease = lease
  }

  onEnter(from: NodeId, m: EnterMessage): void {
    const s = this.#s
    const { epoch, checkpointId, sealedFor } = s.role.meta
    // The replica has already entered this epoch, so the message is a late duplicate. It is acknowledged only if it
    // names the same checkpoint (starting state).
    if (m.epoch === epoch) {
      if (m.checkpointId !== checkpointId)
        return this.#answer(from, m, `this replica has already entered epoch ${epoch} with a different checkpoint`)
      return s.disk.whenDurable(() => this.#ack(from, m))
    }
    // The epoch is older than the one that this store has promised or entered.
    if (m.epoch < epoch) return this.#answer(from, m, `this replica is already in epoch ${epoch}`)
    if (m.epoch < sealedFor) return this.#answer(from, m, `this replica is sealed for epoch ${sealedFor}`)
    // D1: a different state machine would give different replies to the same operations.
    if (!s.versions.has(m.digest))
      return this.#answer(
        from,
        m,
        `the group runs state machine ${m.digest}, but this replica has only ${s.versions.names.join(', ')}`,
      )
    const same = this.#attempt?.message.epoch === m.epoch && this.#attempt.message.checkpointId === m.checkpointId
    if (!same) this.#begin(from, m)
    // The ack is sent once the epoch is durable.
    if (s.role.meta.epoch === m.epoch) return
    const failure = this.#attempt!.failure
    if (failure !== '') return this.#answer(from, m, failure)
    // Report now that the replica is busy, because it may be about to rebuild its state, and it cannot send messages
    // while it does so.
    s.step.send(from, { ...this.#reply(m), busy: true, how: this.#how, bytes: this.#fetch.bytes })
  }

  /** Called on SEAL: a transfer for an older epoch is no longer needed. */
  overtaken(): void {
    if (this.#attempt !== undefined && this.#attempt.message.epoch < this.#s.role.meta.sealedFor) this.abort()
  }

  /** Stops the transfer. A repeated ENTER would start it again. */
  abort(): void {
    if (this.#attempt !== undefined) this.#fetch.stop()
    this.#attempt = undefined
  }

  #begin(from: NodeId, m: EnterMessage): void {
    const s = this.#s
    this.#fetch.stop()
    this.#attempt = { message: m, from, failure: '' }
    for (const server of [...m.members, ...m.sources.map((x) => x.server)]) this.#membership.address(server)
    this.#sealing.freeze()
    if (m.time !== undefined) {
      const end = { epoch: epochAt(sourceLineage(m), m.start - 1), elapsedMs: s.log.elapsedMs }
      s.time.clock.vouched(m.time.elapsedMs, m.time.wordMs, s.step.now, end, m.params.drift)
      s.time.trueTime.receive(m.time.earliestMs, s.step.now, s.role.params.drift)
    }
    // D2: the replica must durably promise the new epoch before it changes its log. If only the metadata changes, the
    // promise is part of that same write.
    if (this.#plan(m).action !== 'none') this.#sealing.promise(m.epoch)
    const installed = s.recovered.snapshotId.startsWith(`x${m.epoch}.`)
    this.#how = installed ? 'full' : 'none'
    this.#bytes = installed ? s.log.snapshotBytes : 0
    this.#advance()
  }

  /** Plans the transfer from the current end of the log. */
  #plan(m: EnterMessage, noDelta = false): DeltaPlan {
    const s = this.#s
    const base = noDelta ? Infinity : Math.min(Infinity, ...m.sources.map((x) => x.base))
    return planDelta(
      { lineage: sourceLineage(m), next: m.start, base },
      { lineage: s.role.meta.lineage, next: s.log.nextIndex, base: s.log.snapshotIndex, commit: s.role.commitIndex },
    )
  }

  /** Does the next step of the plan. */
  #advance(noDelta = false): void {
    const s = this.#s
    const { message: m } = this.#attempt!
    const plan = this.#plan(m, noDelta)
    switch (plan.action) {
      case 'none':
        return this.#enter(m, this.#attempt!.from)
      case 'delta':
        return this.#bringLog(m, plan.d)
      case 'truncate+delta':
        s.step.event('transferBegun', { how: 'truncate', from: s.log.nextIndex, to: plan.d })
        s.role.updateMeta({
          lineage: lineageBelow(s.role.meta.lineage, plan.d),
          cut: lowerCut(s.role.meta, m.prev, plan.d),
        })
        s.disk.write([truncation(s, plan.d, plan.d), { kind: 'meta', meta: s.role.meta }], -1)
        return s.lifecycle.reloadWhenDurable()
      case 'full':
        return this.#bringSnapshot(m, plan.why)
      case 'refuse':
        s.step.event(plan.alarm ? 'dataLossSuspected' : 'transferRefused', { reason: plan.why, enter: m.epoch })
        this.#attempt!.failure = plan.why
    }
  }

  #bringLog(m: EnterMessage, from: number): void {
    const s = this.#s
    const sources = m.sources.filter((x) => x.base <= from).map((x) => x.server.id)
    s.step.event('transferBegun', { how: 'delta', from, to: m.start, source: sources[0] })
    if (this.#how === 'none') this.#how = 'delta'
    this.#fetch.begin({
      what: 'log',
      sources,
      to: m.start,
      committedOnly: false,
      lineage: sourceLineage(m),
      name: '',
      rebuild: false,
      done: () => {
        this.#bytes += this.#fetch.bytes
        s.step.event('transferDone', { how: 'delta', index: s.log.nextIndex, bytes: this.#fetch.bytes })
        this.#advance()
      },
      failed: (reason, detail) => {
        // The sources have compacted their logs in the meantime, so a snapshot is needed.
        if (reason === 'compacted') this.#advance(true)
        else this.#fail(detail)
      },
    })
  }

  #bringSnapshot(m: EnterMessage, why: string): void {
    const s = this.#s
    const sources = m.sources.map((x) => x.server.id).filter((id) => id !== s.options.id)
    if (sources.length === 0) return this.#fail('the request names no replica to copy the state from')
    s.step.event('transferBegun', { how: 'full', reason: why, source: sources[0] })
    this.#how = 'full'
    this.#fetch.begin({
      what: 'snapshot',
      sources,
      to: m.start,
      committedOnly: false,
      lineage: sourceLineage(m),
      name: `x${m.epoch}`,
      // The replica keeps its state, because it may answer reads until it has relinquished its lease.
      rebuild: false,
      done: () => {},
      failed: (reason, detail) => {
        // The source has no usable snapshot at the moment, but will have one shortly. The next ENTER restarts the
        // transfer.
        if (reason === 'noSnapshot') this.#attempt = undefined
        else this.#fail(detail)
      },
    })
  }

  #fail(reason: string): void {
    this.#s.step.event('transferRefused', { reason, enter: this.#attempt!.message.epoch })
    this.#attempt!.failure = reason
  }

  /**
   * Called when the log ends exactly at `start`. Makes the new epoch and the lineage (the log's epochs with their start
   * indexes) durable, and then sends the acknowledgement.
   */
  #enter(m: EnterMessage, asker: NodeId): void {
    const s = this.#s
    // A newer promise may have been made during the transfer.
    if (s.role.meta.sealedFor > m.epoch || s.log.nextIndex !== m.start) return this.#fail('a newer epoch has started')
    this.#attempt = undefined
    this.#lease.drop('this replica is entering a new epoch')
    s.lifecycle.stopLeading()
    s.role.deactivate()
    this.#backup.expect(m.members[0]?.id ?? '')
    // The lineage lists the log's epochs with their start indexes. Epochs without entries are omitted, because they
    // would only lengthen that list with every reconfiguration.
    const lineage: Lineage = [...lineageBelow(sourceLineage(m), m.start), [m.epoch, m.start]]
    const { epoch, checkpointId, start } = m
    // The primary claims the epoch in the same write (PROTOCOL 2.7), which saves waiting clients one disk write.
    const claim = m.members[0]?.id === s.options.id ? epoch : s.role.meta.claim
    s.disk.writeMeta({ epoch, checkpointId, start, sealedFor: epoch, lineage, claim, standby: undefined }, () => {
      s.step.event('entered', { how: this.#how, start, bytes: this.#bytes })
      this.#ack(asker, m)
    })
  }

  /**
   * Sends the acknowledgement, which also requests a lease for the epoch that was entered. A backup that serves no reads
   * requests none, because the next failover would have to wait for it.
   */
  #ack(to: NodeId, m: EnterMessage): void {
    const s = this.#s
    if (s.role.meta.epoch !== m.epoch || s.role.meta.checkpointId !== m.checkpointId) return
    const wantsLease = this.#lease.isNeeded || m.members[0]?.id === s.options.id
    const nonce = m.params.leaseReads && wantsLease ? this.#lease.ask() : ''
    s.step.send(to, { ...this.#reply(m), ok: true, how: this.#how, bytes: this.#bytes, nonce })
  }

  #answer(to: NodeId, m: EnterMessage, reason: string): void {
    this.#s.step.send(to, { ...this.#reply(m), reason })
  }

  #reply(m: EnterMessage): EnterReply {
    const { epoch, checkpointId, group } = m
    const refused = { ok: false, busy: false, reason: '', how: 'none', bytes: 0, nonce: '' } as const
    return { kind: 'enterReply', group, epoch, checkpointId, ...refused }
  }
}

/**
 * Merges a new log truncation with an earlier one, if both were ordered by attempts to replace the same epoch. The
 * lower index is kept, because it determines which entries may be missing.
 */
function lowerCut({ cut }: ReplicaMeta, epoch: Epoch, at: Index): { epoch: Epoch; at: Index } {
  return { epoch, at: cut?.epoch === epoch ? Math.min(cut.at, at) : at }
}

/**
 * Returns the lineage (epochs and their start indexes) of the log from which the new epoch starts. For the first epoch
 * the message may have no lineage, because every store is still in its initial state.
 */
function sourceLineage(m: EnterMessage): Lineage {
  return m.lineage.length === 0 && m.start === GENESIS_NEXT ? GENESIS_LINEAGE : m.lineage
}
