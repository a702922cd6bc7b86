// Runs a replica's core in a worker thread, for a state machine that makes the core wait for another process. The
// store and the connections stay with the host, whose driver sees a stand-in that forwards inputs and returns effects.
import type { MessagePort } from 'node:worker_threads'
import type { Millis } from '@coppice/protocol'
import { tokenFingerprint, type DrivenCore } from '@coppice/protocol/internal/helpers'
import { monotonicMs, systemClock } from '@coppice/runtime'
import { StartupError, type Logger } from '@coppice/runtime/server'
import type { ReplicaEffect, ReplicaInput } from '../../core/io.ts'
import type { ReplicaOptions } from '../../core/options.ts'
import type { ReplicaMeta } from '../../core/stored.ts'
import type { ReplicaNode } from '../../core/node/replica-node.ts'
import { UnknownVersionError } from '../../core/state/versions.ts'
import type { CoreLoader } from '../host/load-core.ts'
import { MachineWaits } from '../../core/parts/health/machine-waits.ts'
import { MachineThread, type ThreadMember } from './machine-thread.ts'
import { detached, type CoreStats, type CoreStatus } from './thread-messages.ts'
import type { FromThread, Health, ToThread } from './thread-messages.ts'

/** A core as its host uses it, in either thread. */
export type HostedCore = DrivenCore<ReplicaInput, ReplicaEffect> &
  Pick<ReplicaNode, 'end' | 'tokenWith' | 'wantsFinalSnapshot'> &
  Partial<Pick<ReplicaNode, 'isMemberInContact' | 'activeEpoch' | 'rightsOfUser' | 'etcdLeases' | 'idleTime'>> &
  CoreStats

export interface CoreThreadOptions extends Pick<ThreadMember, 'machine' | 'pulsed'> {
  readonly logger: Logger
  /** Passes an input to the host's driver. */
  input(input: ReplicaInput): void
  health(): ReplicaInput
  halt(reason: string): void
}

const TICK = { kind: 'tick' } as const

export class CoreThread {
  readonly #options: CoreThreadOptions
  readonly #thread: MachineThread
  readonly #member: ThreadMember
  readonly #port: MessagePort
  readonly #waits = new MachineWaits()
  #loading: { resolve(core: HostedCore): void; reject(error: Error): void } | undefined
  #core: StandIn | undefined
  #isStopped = false

  constructor(options: CoreThreadOptions) {
    const { machine, pulsed } = options
    this.#options = options
    this.#member = {
      machine,
      pulsed,
      onWaited: (isBusy, heldMs) => this.#execute(this.#waits.onWaited(monotonicMs(), isBusy, heldMs)),
      onFailed: (error) => options.halt(`the thread of the replica failed: ${error.stack ?? error.message}`),
    }
    this.#thread = MachineThread.for(machine)
    this.#port = this.#thread.join(this.#member).on('message', (message: FromThread) => this.#onMessage(message))
  }

  /** Returns a loader whose work is done in the thread. */
  loader(given: ReplicaOptions, meta: ReplicaMeta): CoreLoader<HostedCore> {
    // The thread keeps its own statistics.
    const { counts: _, ...options } = given
    this.#post({ kind: 'load', options, meta, uptimeMs: systemClock.now() - options.startedAt })
    return {
      addSnapshotChunk: (header, chunk, bytes) => this.#post({ kind: 'chunk', header, chunk, bytes: detached(bytes) }),
      addRecord: (bytes) => this.#post({ kind: 'record', bytes: detached(bytes) }),
      finish: (_now, unfinished, time) =>
        new Promise((resolve, reject) => {
          this.#loading = { resolve, reject }
          if (this.#isStopped) this.#failLoading()
          this.#post({ kind: 'finish', unfinished, time, health: this.#options.health() as Health })
        }),
    }
  }

  stop(): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#post({ kind: 'stop' })
    this.#thread.leave(this.#member)
    this.#port.unref()
    this.#failLoading()
  }

  #failLoading(): void {
    this.#loading?.reject(new Error('the server was stopped while it was loading its data'))
  }

  readonly #post = (message: ToThread): void => this.#port.postMessage(message, [])

  #onMessage(message: FromThread): void {
    switch (message.kind) {
      case 'loaded':
        this.#core = new StandIn(message.status, this.#post, this.#waits)
        return this.#loading!.resolve(this.#core)
      case 'refused': {
        if (message.cause === 'machine')
          return this.#loading!.reject(new StartupError('STORE_UNUSABLE', message.message))
        const error = message.cause === 'version' ? new UnknownVersionError('', []) : new Error()
        return this.#loading!.reject(Object.assign(error, { message: message.message }))
      }
      case 'warning':
        return this.#options.logger.warn(message.message)
      case 'effects': {
        const now = monotonicMs()
        this.#core!.update(message.status)
        for (const effect of message.effects) this.#waits.onEffect(now, effect)
        return this.#execute(message.effects)
      }
    }
  }

  #execute(effects: readonly ReplicaEffect[]): void {
    if (effects.length === 0) return
    this.#core!.add(effects)
    this.#options.input(TICK)
  }
}

/** Collects the inputs of one turn for the thread, and returns the effects that the thread has sent. */
class StandIn implements HostedCore {
  /** The thread has its own timers. */
  readonly wakeAt = Infinity
  end!: HostedCore['end']
  idle!: boolean
  resting!: boolean
  wantsFinalSnapshot!: boolean
  stats!: CoreStats['stats']
  counted!: CoreStats['counted']
  tokens!: CoreStats['tokens']
  format!: CoreStats['format']
  /** The first batch is sent even if it is empty, because the thread waits for the identities of the callers. */
  wantsFlush = true
  readonly #post: (message: ToThread) => void
  readonly #waits: MachineWaits
  readonly #inputs: ReplicaInput[] = []
  #effects: readonly ReplicaEffect[] = []

  constructor(status: CoreStatus, post: (message: ToThread) => void, waits: MachineWaits) {
    this.#waits = waits
    this.#post = post
    this.update(status)
  }

  update({ stats, ...fields }: CoreStatus): void {
    Object.assign(this, fields, stats)
  }

  add(effects: readonly ReplicaEffect[]): void {
    this.#effects = this.#effects.concat(effects)
  }

  tokenWith(fingerprint: string): ReturnType<HostedCore['tokenWith']> {
    return [...this.tokens].find(({ hashes }) => hashes.some((hash) => tokenFingerprint(hash) === fingerprint))
  }

  step(_now: Millis, input: ReplicaInput): readonly ReplicaEffect[] {
    if (input.kind === 'flush') this.#post({ kind: 'inputs', inputs: this.#inputs.splice(0) })
    else if (input.kind !== 'tick') this.#inputs.push(detached(input))
    if (input.kind === 'message' && input.message.kind === 'append') this.#waits.onWoken(monotonicMs())
    if (input.kind !== 'tick') this.wantsFlush = input.kind !== 'flush'
    const effects = this.#effects
    this.#effects = []
    return effects
  }
}
