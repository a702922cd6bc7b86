// Compares the states of all members at one index (I9). The primary chooses an index at the end of a record, and
// announces that index before it sends any later entry. Each member hashes its state at that index, in slices, while it
// keeps serving.
import type {
  ClientToReplica,
  ConnectionId,
  Epoch,
  Index,
  ReplicaToReplicaControl,
  ScrubReport,
  Sender,
} from '@coppice/protocol'
import { hashOfTokens } from '../../state/tokens/token-image.ts'
import type { Replication } from './replication.ts'
import type { Services } from '../../services/services.ts'
import type { Job } from '../../state/slicing.ts'
import type { StateHashing } from '../../state/state-machine.ts'

type Needs = Pick<Services, 'bytes' | 'due' | 'log' | 'options' | 'role' | 'state' | 'step' | 'supervision'>
type HashRequest = Extract<ClientToReplica, { kind: 'hash' }>
type HashAt = Extract<ReplicaToReplicaControl, { kind: 'hashAt' }>

/** Hashes the whole replicated state in one step, which is slow for a large state. */
export function stateHash(s: Pick<Needs, 'bytes' | 'state'>): string {
  if (s.state.stateless) return 'rebuilding'
  return `${s.state.machine.hash()}-${clerksHash(s)}`
}

/** Hashes the clerks and their tokens. */
function clerksHash(s: Pick<Needs, 'bytes' | 'state'>): string {
  return `${s.state.table.hash()}${hashOfTokens(s.state.tokens, s.state.table, s.bytes)}`
}

export class StateHash {
  readonly #s: Needs
  readonly #replication: Replication
  /**
   * The log index of the newest hash, whether that hash is requested, in progress or complete. The hash covers the
   * state after all entries below this index.
   */
  #index: Index = 0
  #epoch: Epoch = 0
  /** The hashing of the machine's state, while it needs further slices. */
  running: StateHashing | undefined
  /** The hash of the exactly-once table, kept while the state machine is being hashed. */
  #clerks = ''
  #hash = ''
  /** Whether the hash waits for the entries below its index to be applied. */
  #isQueued = false

  constructor(s: Needs, replication: Replication) {
    this.#s = s
    this.#replication = replication
  }

  onAsk(connection: ConnectionId, m: HashRequest, scrub?: ScrubReport): void {
    const s = this.#s
    const { requestId } = m
    const answer = (index: Index, state: 'running' | 'done' | 'missed' | 'notPrimary', hash = ''): void =>
      s.step.reply(connection, { kind: 'hashAnswer', requestId, index, state, hash, ...(scrub && { scrub }) })
    if (m.index === 0) {
      if (!s.role.leading || !s.role.running) return answer(0, 'notPrimary')
      // A hash that is already in progress serves both requests.
      if (!this.#isRunning) this.#choose()
      return answer(this.#index, 'running')
    }
    if (m.index !== this.#index || this.#neverBegins) return answer(m.index, 'missed')
    // Do not report the hash until the hashed entries are committed, because uncommitted entries may still be replaced.
    if (this.#hash === '' || s.role.commitIndex < m.index) return answer(m.index, 'running')
    answer(m.index, 'done', this.#hash)
  }

  onHashAt(from: Sender, { epoch, index }: HashAt): void {
    const s = this.#s
    if (epoch !== s.role.meta.epoch || from.id !== s.role.primary || !s.role.isMember(from)) return
    if (s.log.nextIndex > index) return
    this.#want(index)
    this.reached(s.log.nextIndex)
  }

  /** Called when the log has grown to `index`. Starts hashing if a hash was requested at that index. */
  reached(index: Index): void {
    if (index !== this.#index || this.#isRunning || this.#hash !== '') return
    if (this.#epoch !== this.#s.role.meta.epoch) return
    this.#begin()
  }

  /**
   * True if the hash was requested in an epoch that has since ended. The hash is then never started, because the log
   * may reach the index with different entries.
   */
  get #neverBegins(): boolean {
    return !this.#isRunning && this.#hash === '' && this.#epoch !== this.#s.role.meta.epoch
  }

  get #isRunning(): boolean {
    return this.#isQueued || this.running !== undefined
  }

  /** Uses idle time to hash one slice. */
  slice(): void {
    const machine = this.running
    if (machine === undefined || machine.next()) return
    this.#hash = `${machine.value}-${this.#clerks}`
    this.running = undefined
  }

  /**
   * Abandons the current hash and releases its hold on the state. Called when the state is discarded or replaced, or
   * when a new hash is requested.
   */
  drop(): void {
    this.running?.release()
    this.running = undefined
    this.#isQueued = false
    this.#index = 0
    this.#hash = ''
  }

  #want(index: Index): void {
    this.drop()
    this.#index = index
    this.#epoch = this.#s.role.meta.epoch
  }

  #choose(): void {
    const s = this.#s
    this.#replication.close() // The index must end a record, because the other members apply whole records.
    this.#want(s.log.nextIndex)
    const { group, epoch } = s.role.meta
    for (const id of s.role.members) {
      if (id !== s.options.id) s.step.send(id, { kind: 'hashAt', group, epoch, index: this.#index })
    }
    this.#begin()
  }

  /** R10: the hash waits behind the pending entries, because finishing a long one at once would stall the replica. */
  #begin(): void {
    const { due, supervision } = this.#s
    this.#isQueued = true
    due.add(this.#capture(this.#index))
    // A supervised machine may run later entries as soon as they are admitted.
    if (supervision === undefined) due.advance()
    else due.settle()
  }

  *#capture(index: Index): Job {
    const s = this.#s
    if (s.due.isSpent) yield
    if (!this.#isQueued || index !== this.#index) return
    this.#isQueued = false
    this.running = s.state.machine.hashing?.()
    if (this.running === undefined) this.#hash = stateHash(s)
    else this.#clerks = clerksHash(s)
  }
}
