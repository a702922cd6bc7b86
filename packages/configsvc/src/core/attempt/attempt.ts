// The building blocks of an attempt at a new epoch (PROTOCOL 2): its plan, its waits, its inputs, and the loop that
// resends a message until it is answered. An attempt is a generator function. The controller resumes it when a message
// arrives, a value is chosen or a timeout expires.
import type {
  Ballot,
  Cause,
  ConfigState,
  ConfigToReplica,
  Millis,
  NodeId,
  ReplicaToConfig,
  ServerEntry,
} from '@coppice/protocol'
import { assert } from '@coppice/protocol'
import type { Placement } from '../group/preference.ts'
import type { Fault } from '../group/probation.ts'
import type { Detector } from '../liveness/detector.ts'
import type { Leases } from '../liveness/leases.ts'
import type { Pauses } from '../liveness/pauses.ts'
import type { Outbox } from '../outbox.ts'
import type { Mutate } from '../register/proposer.ts'

export interface AttemptPlan {
  readonly cause: Cause
  /** A message that names the requester or the failed member. */
  readonly detail: string
  /** The intended members, primary first. */
  readonly next: readonly NodeId[]
  /** The minimum number of members to continue with. Only a failover allows fewer than `next.length`. */
  readonly least: number
  /**
   * True for a planned change of a running group. New members then catch up before writes pause, and the epoch is
   * drained before it is sealed.
   */
  readonly planned: boolean
  /**
   * Too few members are left, so spares copy the state while the group is stalled. The attempt is abandoned if enough
   * members return.
   */
  readonly bySpares?: boolean
  /** M8: the members in `next` that have lost data, and copy the state like spares. */
  readonly rebuilds?: readonly NodeId[]
  /** A failover that rests on timeouts alone. The attempt is abandoned if they no longer hold after RESERVE. */
  readonly byTimeout?: boolean
  /** The members that go on probation once the new epoch is active without them. */
  readonly removes?: ReadonlyMap<NodeId, Fault>
  /** The wanted number of members after this attempt. */
  readonly wanted: number
  /** P9: where the members belong after this attempt. Default: as before. */
  readonly placement?: Placement
  /** L5: whether the new epoch has lease reads. Default: as before. */
  readonly leaseReads?: boolean
  /**
   * The id of the operator request that this attempt carries out. The request's result is stored in the same register
   * value that activates the new epoch.
   */
  readonly adminId?: string
}

export type AttemptResult =
  | { readonly kind: 'activated'; readonly state: ConfigState }
  | {
      readonly kind: 'abandoned'
      readonly reason: string
      /** Servers to leave out of the next attempt. */
      readonly failed: readonly NodeId[]
      /** True if the attempt was abandoned because a failover took priority. The plan itself may still be valid. */
      readonly overtaken: boolean
    }

/** The result of an abandoned attempt. The next attempt leaves out `failed`. */
export function abandoned(
  reason: string,
  failed: readonly NodeId[] = [],
  overtaken = false,
): AttemptResult & { kind: 'abandoned' } {
  return { kind: 'abandoned', reason, failed, overtaken }
}

/** The condition for which an attempt is waiting. */
export type AttemptWait =
  /**
   * Waits until a new register value, which `mutate` derives from the newest one, is chosen. The attempt is then
   * resumed with `chosen`.
   */
  | { readonly kind: 'update'; readonly mutate: Mutate }
  /** Waits for any message, or until the time `until`. */
  | { readonly kind: 'input'; readonly until: Millis }

export type AttemptInput =
  | { readonly kind: 'chosen'; readonly value: ConfigState | undefined }
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: ReplicaToConfig }
  | { readonly kind: 'time' }

export type Step<T> = Generator<AttemptWait, T, AttemptInput>

export type Stage = 'reserve' | 'prepare' | 'drain' | 'seal' | 'enter' | 'relinquish' | 'activate'

/** The parts of the leader that an attempt uses. */
export interface AttemptEnv {
  readonly now: Millis
  readonly ballot: Ballot
  /** The number of attempts that have failed since the last epoch began. */
  readonly failures: number
  readonly detector: Detector
  readonly leases: Leases
  readonly pauses: Pauses
  readonly out: Outbox
  /** Reports that the attempt has reached a stage. The stage also appears in the config server's `view`. */
  stage(stage: Stage, fields: Readonly<Record<string, unknown>>): void
  /** Reports that a member of the previous epoch has lost data. */
  lostData(id: NodeId): void
  /**
   * Returns the reason to interrupt the attempt, if there is one. For example, the old epoch has failed during
   * preparation, or spares no longer need to copy the state.
   */
  interrupted(): string | undefined
}

/** Proposes a value and waits until it is chosen. There is no timeout; a leader that steps down drops the attempt. */
export function* choose(mutate: Mutate): Step<ConfigState | undefined> {
  let input = yield { kind: 'update', mutate }
  while (input.kind !== 'chosen') input = yield { kind: 'input', until: Infinity }
  return input.value
}

export interface Repeated {
  readonly everyMs: number
  /** Returns the unanswered messages. They are sent immediately, and again every `everyMs`. */
  readonly pending: () => Iterable<readonly [NodeId, ConfigToReplica]>
  readonly onMessage: (from: NodeId, message: ReplicaToConfig) => void
  /** Returns true when resending can stop. Called after every input, and at the time `wakeAt`. */
  readonly finished: () => boolean
  readonly wakeAt: () => Millis
}

/** Resends the pending messages until `finished` returns true, because any message may be lost. */
export function* repeatUntil(env: AttemptEnv, r: Repeated): Step<void> {
  let sendAt = env.now
  while (!r.finished()) {
    if (env.now >= sendAt) {
      for (const [to, message] of r.pending()) env.out.send(to, message)
      sendAt = env.now + r.everyMs
    }
    const wakeAt = r.wakeAt()
    const input = yield { kind: 'input', until: wakeAt > env.now ? Math.min(sendAt, wakeAt) : sendAt }
    if (input.kind === 'message') r.onMessage(input.from, input.message)
  }
}

/** The registered entry of a server; every id in a plan has one. */
export function entryOf(state: ConfigState, id: NodeId): ServerEntry {
  const entry = state.servers.find((s) => s.id === id)
  assert(entry !== undefined, `server ${id} of group ${state.group} is registered`)
  return entry
}
