// Drives the cores of one replica, in production and in the simulator. It adds to NodeDriver what only a replica needs:
// it answers the core's reads from the disk, and replaces the core when the core asks for a reload. Everything outside
// is reached through ports.
import { unreachable } from '@coppice/protocol'
import type { Caller, ConnectionId, Index, ServerAddress } from '@coppice/protocol'
import { NodeDriver } from '@coppice/protocol/internal/helpers'
import type { DrivenCore, DriverPorts, OtherEffect } from '@coppice/protocol/internal/helpers'
import type { ReplicaEffect, ReplicaInput } from '../core/io.ts'
import type { JournalDone, JournalEffect } from '../core/journal/requests.ts'
import { LoadingInbox, type ClientInput } from '../core/parts/inbox/loading-inbox.ts'
import type { DiskWrite, Rebuilt } from '../core/stored.ts'

type EffectOf<Kind> = Extract<ReplicaEffect, { kind: Kind }>
type InputOf<Kind> = Extract<ReplicaInput, { kind: Kind }>
type ReplicaCore = DrivenCore<ReplicaInput, ReplicaEffect>

/** A replica's disk. An operation that fails never calls `done`, and the disk reports the failure itself. */
export interface DiskPort<Core> {
  /** Makes the writes durable, in the order of the calls (R2). */
  write(writes: readonly DiskWrite[], done: () => void): void
  /** Calls `read` when it is the turn of a read of the log or the snapshot. The read must see all earlier writes. */
  queueRead(read: () => void): void
  readLog(
    from: Index,
    to: Index,
    maxBytes: number,
    done: (slice: Pick<InputOf<'logRead'>, 'from' | 'next' | 'records'>) => void,
  ): void
  readSnapshot(
    snapshotId: string,
    chunk: number,
    done: (piece: Pick<InputOf<'snapshotRead'>, 'header' | 'bytes'>) => void,
  ): void
  /** Executes a request of the journal. Here, a failure is a result too. */
  journal(effect: JournalEffect, done: (result: JournalDone) => void): void
  keepTime(effect: EffectOf<'keepTime'>): void
  keepTimeline(spans: EffectOf<'keepTimeline'>['spans']): void
  /** Builds a new core, after all writes so far have completed. `done` is called in a later turn. */
  reload(rebuilt: Rebuilt | undefined, done: (core: Core) => void): void
}

/** The surroundings of a replica. */
export interface ReplicaPorts<Core> extends DriverPorts<ReplicaInput, ReplicaEffect> {
  readonly disk: DiskPort<Core>
  /** Whether the server is about to shut down, and whether it has. `left` is called when the group has let it go. */
  readonly life: { readonly leaving: boolean; readonly ended: boolean; left(): void }
  /** Called when a list of config servers has become durable, before the core learns of that. */
  onListStored(list: readonly ServerAddress[]): void
  onMayStop(): void
  onValuesLoaded(token: number): void
}

/** Drives the successive cores of one replica. */
export class ReplicaDriver<Core extends ReplicaCore> {
  /** The current core, or undefined while it is being loaded. */
  core: Core | undefined
  /** Undefined until the first core has been loaded. */
  node: NodeDriver<ReplicaInput, ReplicaEffect> | undefined
  readonly #ports: ReplicaPorts<Core>
  readonly #held = new LoadingInbox((connection, message) => this.#ports.wire.reply(connection, message))
  /** The identity of each connected client. Connections outlive a core, so each new core must be told these identities. */
  readonly #callers = new Map<ConnectionId, Caller>()
  /** Incremented at every reload, so that answers meant for an old core never reach its successor. */
  #generation = 0

  constructor(ports: ReplicaPorts<Core>) {
    this.#ports = ports
  }

  /** Runs the first core. The clients' messages wait until `admitClients` is called. */
  start(core: Core): void {
    this.core = core
    this.node = new NodeDriver<ReplicaInput, ReplicaEffect>({
      ...this.#ports,
      core,
      write: (_token, writes, durable) => this.#write(writes, durable),
      other: (effect) => this.#execute(effect),
    })
  }

  /** Tells a new core which clients are connected, and passes it the messages that arrived meanwhile. */
  admitClients(): void {
    for (const [connection, caller] of this.#callers) this.input({ kind: 'caller', connection, caller })
    for (const input of this.#held.release()) this.input(input)
  }

  /** The input is dropped while a core is being loaded. */
  input(input: ReplicaInput): void {
    this.node?.input(input)
  }

  onCaller(connection: ConnectionId, caller: Caller): void {
    this.#callers.set(connection, caller)
    this.input({ kind: 'caller', connection, caller })
  }

  onClient(input: ClientInput): void {
    if (input.kind === 'clientGone') this.#callers.delete(input.connection)
    if (this.core === undefined) return this.#held.hold(input)
    // The answer to a time query depends on the core's clock readings, so refresh those readings first.
    if (input.kind === 'client' && input.message.kind === 'time') this.node!.lookNow()
    this.input(input)
  }

  #write(writes: readonly DiskWrite[], durable: () => void): void {
    const list = writes.findLast((write) => write.kind === 'meta')?.meta.configServers
    if (list === undefined) return this.#ports.disk.write(writes, durable)
    this.#ports.disk.write(writes, () => {
      this.#ports.onListStored(list)
      durable()
    })
  }

  #execute(effect: OtherEffect<ReplicaEffect>): void {
    const { disk } = this.#ports
    switch (effect.kind) {
      case 'readLog': {
        const { token, from, to, maxBytes } = effect
        return this.#read((answer) =>
          disk.readLog(from, to, maxBytes, (slice) => answer({ kind: 'logRead', token, ...slice })),
        )
      }
      case 'readSnapshot': {
        const { token, snapshotId, chunk } = effect
        return this.#read((answer) =>
          disk.readSnapshot(snapshotId, chunk, (piece) => answer({ kind: 'snapshotRead', token, chunk, ...piece })),
        )
      }
      case 'journal': {
        const generation = this.#generation
        return disk.journal(effect, (result) => {
          if (generation === this.#generation) this.input(result)
        })
      }
      case 'keepTime':
        return disk.keepTime(effect)
      case 'keepTimeline':
        return disk.keepTimeline(effect.spans)
      case 'left':
        return this.#ports.life.left()
      case 'mayStop':
        return this.#ports.onMayStop()
      case 'valuesLoaded':
        return this.#ports.onValuesLoaded(effect.token)
      case 'reload':
        return this.#reload(effect.rebuilt)
      default:
        return unreachable(effect)
    }
  }

  /** Runs a read in its turn, unless the core that has asked for it is gone by then. */
  #read(read: (answer: (input: ReplicaInput) => void) => void): void {
    const generation = this.#generation
    const isWanted = (): boolean => generation === this.#generation && !this.#ports.life.ended
    const answer = (input: ReplicaInput): void => {
      if (isWanted()) this.input(input)
    }
    this.#ports.disk.queueRead(() => {
      if (isWanted()) read(answer)
    })
  }

  #reload(rebuilt: Rebuilt | undefined): void {
    const { disk, life } = this.#ports
    this.#generation++
    this.core = undefined
    this.node!.replaceCore(undefined)
    disk.reload(rebuilt, (core) => {
      if (life.ended) return
      this.core = core
      this.node!.replaceCore(core)
      if (life.leaving) this.input({ kind: 'leave' })
      this.admitClients()
    })
  }
}
