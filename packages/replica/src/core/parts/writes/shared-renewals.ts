// Lets the periodic renewals of native clients share log records (PROTOCOL 6, rule K1). A record has one time, which
// must not precede the arrival of a renewal, so the renewals wait before they get an index. To the rest of the core, the
// wait is a delay of the network.
import { ownOps, readU32, RenewalBatch, Renewer } from '@coppice/protocol'
import type { ClientToReplica, ConnectionId, Millis, RequestsMessage } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { UPKEEP } from '../../tuning.ts'

type Needs = Pick<Services, 'bytes' | 'rules' | 'scheduler' | 'step'>
type Deliver = (connection: ConnectionId, message: RequestsMessage) => void

interface Waiting {
  readonly renewer: Renewer<number>
  readonly connection: ConnectionId
  readonly message: RequestsMessage
}

export class SharedRenewals implements Task {
  readonly #s: Needs
  /** Whether this replica can propose or forward what waits here. */
  readonly #canDeliver: () => boolean
  readonly #deliver: Deliver
  readonly #batch = new RenewalBatch<Waiting>()
  readonly #renewers = new Map<ConnectionId, Renewer<number>>()

  constructor(s: Needs, canDeliver: () => boolean, deliver: Deliver) {
    this.#s = s
    this.#canDeliver = canDeliver
    this.#deliver = deliver
  }

  /** Returns true if the message consists of renewals, which this part then delivers. */
  take(connection: ConnectionId, m: ClientToReplica): boolean {
    if (m.kind !== 'requests' && m.kind !== 'skip') return false
    if (m.kind === 'requests' && this.#mayWait(m)) {
      this.#add(connection, m)
      return true
    }
    // K1: a write neither overtakes the renewals of its connection, nor waits with them.
    const renewer = this.#renewers.get(connection)
    if (renewer !== undefined && renewer.releasedAt === undefined) this.#release()
    return false
  }

  /** Whether a client that is still connected has sent a renewal. */
  get hasRenewers(): boolean {
    return this.#renewers.size > 0
  }

  get isActive(): boolean {
    return this.#batch.dueAt !== Infinity
  }

  get wakeAt(): Millis {
    return this.#batch.dueAt
  }

  tick(): void {
    if (this.#s.step.now >= this.#batch.dueAt) this.#release()
  }

  /** The clients of a former primary must be redirected at once. */
  settle(): void {
    if (!this.#canDeliver()) this.#release()
  }

  clientGone(connection: ConnectionId): void {
    this.#renewers.delete(connection)
  }

  #mayWait({ ops: { buffer, start, end } }: RequestsMessage): boolean {
    if (end - start > UPKEEP.maxRenewalBytes) return false
    for (let at = start, next: number; at < end; at = next) {
      next = at + 4 + readU32(buffer, at)
      if (this.#s.rules.mayDelay?.(buffer, at + 4, next) !== true) return false
    }
    return start < end
  }

  #add(connection: ConnectionId, m: RequestsMessage): void {
    const s = this.#s
    const { now } = s.step
    let renewer = this.#renewers.get(connection)
    if (renewer === undefined) this.#renewers.set(connection, (renewer = new Renewer()))
    const ops = ownOps(m.ops)
    let slackMs = Infinity
    for (let at = ops.start, next: number; at < ops.end; at = next) {
      next = at + 4 + readU32(ops.buffer, at)
      // The periodic renewals of one resource have equal bytes.
      const key = s.bytes.crc32(ops.buffer, at, next)
      slackMs = Math.min(slackMs, renewer.slackMs(key, now))
      renewer.remember(key, now)
    }
    this.#batch.add({ renewer, connection, message: { ...m, ops } }, slackMs, now)
    s.scheduler.activate(this)
    this.tick()
  }

  #release(): void {
    for (const { connection, message } of this.#batch.take(this.#s.step.now))
      if (this.#renewers.has(connection)) this.#deliver(connection, message)
  }
}
