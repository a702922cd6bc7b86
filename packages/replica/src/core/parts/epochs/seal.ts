// SEAL and RELINQUISH (PROTOCOL 2.3, 2.5): this replica promises a later epoch, after which it takes no further part in
// older ones. The promise is made durable before the replica answers, except at a drained primary. The log stays
// unchanged until ENTER.
import type { ConfigToReplica, Epoch, MemberTime, NodeId } from '@coppice/protocol'
import type { Backup } from '../writes/backup.ts'
import type { Lease } from '../lease.ts'
import type { Reads } from '../reads/reads.ts'
import type { Replication } from '../writes/replication.ts'
import type { Services } from '../../services/services.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'

type Needs = Pick<Services, 'disk' | 'due' | 'lifecycle' | 'log' | 'options' | 'role' | 'step' | 'time' | 'versions'>
type SealMessage = Extract<ConfigToReplica, { kind: 'seal' }>
type RelinquishMessage = Extract<ConfigToReplica, { kind: 'relinquish' }>

export class Sealing {
  readonly #s: Needs
  readonly #replication: Replication
  readonly #backup: Backup
  readonly #reads: Reads
  readonly #lease: Lease
  readonly #snapshots: Snapshots

  constructor(s: Needs, r: Replication, backup: Backup, reads: Reads, lease: Lease, snapshots: Snapshots) {
    this.#s = s
    this.#replication = r
    this.#backup = backup
    this.#reads = reads
    this.#lease = lease
    this.#snapshots = snapshots
  }

  onSeal(from: NodeId, m: SealMessage): void {
    const s = this.#s
    const { epoch, sealedFor } = s.role.meta
    // If a different store is registered under this server's id, the new epoch must never start from this store's log.
    const registered = s.role.configuration?.servers.find((x) => x.id === s.options.id)
    if (registered !== undefined && registered.storeId !== s.role.meta.storeId) {
      return this.#answer(from, m.epoch, 'the data directory of this replica is not the one that was registered')
    }
    // The store has lost data: it does not remember an epoch of which it was a member.
    if (epoch < m.prev)
      return this.#answer(
        from,
        m.epoch,
        `this replica is in epoch ${epoch}, below epoch ${m.prev}, so it has lost its data`,
      )
    // The message is late: the store has entered that epoch or a later one.
    if (m.epoch <= epoch) return this.#answer(from, m.epoch, `this replica is already in epoch ${epoch}`)
    // The replica has already promised a higher epoch to another attempt.
    if (m.epoch < sealedFor) return this.#answer(from, m.epoch, `this replica is already sealed for epoch ${sealedFor}`)
    this.promise(m.epoch)
    this.again(from, m.epoch)
  }

  /** Answers that this store is sealed for `epoch`, as soon as the promise is durable. */
  again(to: NodeId, epoch: Epoch): void {
    const s = this.#s
    const frozen = s.log.nextIndex
    s.disk.whenDurable(() => {
      // If an ENTER has changed the log in the meantime, the answer would no longer describe the sealed log.
      if (!s.role.reloading && s.log.nextIndex === frozen) this.#answer(to, epoch, '') // the seal is durable before it is answered
    })
  }

  /**
   * Seals a drained primary, and answers without waiting for the seal to be durable. This is safe because all of the
   * primary's entries are committed and no server will add entries in the epoch again. Even after a restart this server
   * will not, because a primary can claim an epoch only once (PROTOCOL 2.7). The durable seal matters only for reports
   * and for rejecting the ENTER of an older attempt.
   */
  drained(to: NodeId, epoch: Epoch): void {
    this.promise(epoch)
    this.#answer(to, epoch, '')
  }

  /**
   * Promises `epoch`, which seals this replica against all earlier epochs. The admitted entries are written before the
   * promise, so they are durable by the time the promise is.
   */
  promise(epoch: Epoch): void {
    const s = this.#s
    if (s.role.meta.sealedFor >= epoch) return
    this.freeze()
    s.disk.writeMeta({ sealedFor: epoch })
    s.step.event('sealed', { sealedFor: epoch, nextIndex: s.log.nextIndex, commitIndex: s.role.commitIndex })
  }

  /**
   * Ends this replica's participation in its epoch. The replica no longer proposes, appends or commits entries in that
   * epoch.
   */
  freeze(): void {
    const s = this.#s
    if (s.role.leading) this.#replication.close() // Admitted entries must be in the log.
    s.lifecycle.stopLeading()
    this.#replication.stop()
    this.#backup.clear()
    this.#snapshots.endEpoch()
    this.#reads.endEpoch()
  }

  /**
   * Handles RELINQUISH: from now on, the replica holds and accepts no lease for an epoch below the one in the message.
   */
  onRelinquish(from: NodeId, m: RelinquishMessage): void {
    this.#lease.relinquish(m.epoch)
    this.#s.step.send(from, { kind: 'relinquished', group: this.#s.role.meta.group, epoch: m.epoch })
  }

  #answer(to: NodeId, epoch: Epoch, reason: string): void {
    const s = this.#s
    const { group, lineage, sealedFor, cut } = s.role.meta
    // Do not send a successful seal reply if the replica has meanwhile entered `epoch` or promised a newer one.
    if (reason === '' && (s.role.meta.epoch >= epoch || sealedFor !== epoch)) return
    const { nextIndex, base } = s.log
    // The config leader asks again.
    if (!s.due.settleVersion()) return
    const { versions } = s
    const { commitIndex } = s.role
    const own = {
      ownEpoch: s.role.meta.epoch,
      sealedFor,
      nextIndex,
      base,
      commitIndex,
      lineage: lineage.map(([e, i]): [number, number] => [e, i]),
      ...(cut === undefined ? {} : { cut }),
    }
    const time = this.#time()
    s.step.send(to, {
      kind: 'sealReply',
      group,
      epoch,
      ok: reason === '',
      reason,
      ...own,
      digest: versions.current,
      time,
    })
  }

  /** Estimates the log's time. That time continues to advance even though the group has no primary from now on. */
  #time(): MemberTime {
    const s = this.#s
    const { sure, sureWord, kept, keptWord } = s.time.logTimes
    const { earliestMs } = s.time
    return {
      epoch: s.time.clock.epoch,
      sureMs: Math.floor(sure),
      sureWordMs: Math.floor(sureWord),
      keptMs: Math.floor(kept),
      keptWordMs: Math.floor(keptWord),
      earliestMs,
    }
  }
}
