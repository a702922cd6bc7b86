// The program of a core's thread (see core-thread.ts). It loads and drives cores, and sends their effects to the hosts.
import { parentPort } from 'node:worker_threads'
import type { Millis } from '@coppice/protocol'
import { NodeDriver } from '@coppice/protocol/internal/helpers'
import { monotonicMs, nodeBytes, setImmediate, setTimeout, systemClock, wallMs } from '@coppice/runtime'
import { systemLoop } from '@coppice/runtime/server'
import { Counts } from '../../core/counts.ts'
import type { ReplicaEffect, ReplicaInput } from '../../core/io.ts'
import type { Rebuilt } from '../../core/stored.ts'
import { ReplicaLoader } from '../../core/node/loader.ts'
import type { ReplicaNode } from '../../core/node/replica-node.ts'
import type { StateMachine } from '../../core/state/state-machine.ts'
import { UnknownVersionError } from '../../core/state/versions.ts'
import type { AwaitProcess, MakeMachine } from '../options.ts'
import { LoadingInbox } from '../../core/parts/inbox/loading-inbox.ts'
import { detached, HELD, PID, STOPPED, WAITS, type CoreStatus, type FromThread } from './thread-messages.ts'
import type { GroupInThread, Health, ToThread } from './thread-messages.ts'

const STATS_EVERY_MS = 200

/** Whether this turn of the event loop has waited for a machine. The inputs of all groups then wait for its end. */
let isHeld = false

function measureTurn(cells: Int32Array): void {
  if (isHeld) return
  isHeld = true
  const begunAt = monotonicMs()
  setImmediate(() => {
    isHeld = false
    Atomics.store(cells, HELD, Math.max(Atomics.load(cells, HELD), Math.ceil(monotonicMs() - begunAt)))
  })
}

class ThreadHost {
  readonly #group: GroupInThread
  readonly #makeMachine: MakeMachine
  readonly #counts = new Counts()
  /** The messages that the host passed on before it learned of a reload. */
  readonly #held = new LoadingInbox((connection, message) => this.#emit({ kind: 'reply', connection, message }))
  #machine: StateMachine | undefined
  #rebuilt: Rebuilt | undefined
  /** The load in progress, or the error that has ended it. */
  #loader: ReplicaLoader | Error | undefined
  #core: ReplicaNode | undefined
  #driver: NodeDriver<ReplicaInput, ReplicaEffect> | undefined
  /** False from a reload until the host has told the new core who the callers are. */
  #isServing = false
  #health: Health | undefined
  #effects: ReplicaEffect[] = []
  readonly #copies = new Map<Uint8Array, Uint8Array>()
  #statsAt: Millis = -Infinity
  #areStatsDue = false

  constructor(group: GroupInThread, machineFor: (wait: AwaitProcess) => MakeMachine) {
    this.#group = group
    this.#makeMachine = machineFor(this.#wait)
  }

  onMessage(message: ToThread): void {
    if (message.kind === 'stop') {
      this.#driver?.stop()
      this.#isServing = false
      this.#machine?.supervision?.close?.()
      return this.#group.port.close()
    }
    if (message.kind !== 'inputs') return this.#load(message)
    // These inputs may be meant for a core that has asked for a reload. Only requests of clients outlast a core.
    for (const input of message.inputs) this.#onInput(input)
    if (this.#isServing || this.#core === undefined || this.#loader !== undefined) return
    this.#isServing = true
    for (const input of this.#held.release()) this.#onInput(input)
  }

  #post(message: FromThread): void {
    this.#group.port.postMessage(message, [])
  }

  #onInput(input: ReplicaInput): void {
    if (input.kind === 'health') return void (this.#health = input)
    if (input.kind === 'clientGone') this.#held.hold(input)
    if (input.kind === 'client') {
      if (!this.#isServing) return this.#held.hold(input)
      if (input.message.kind === 'time') this.#driver?.lookNow()
    }
    this.#driver?.input(input)
  }

  #load(message: Exclude<ToThread, { kind: 'inputs' | 'stop' }>): void {
    try {
      if (message.kind === 'load') {
        if (this.#rebuilt === undefined) {
          this.#machine?.supervision?.close?.()
          this.#machine = this.#makeMachine(nodeBytes, (text) => this.#post({ kind: 'warning', message: text }))
        }
        const options = { ...message.options, counts: this.#counts, startedAt: systemClock.now() - message.uptimeMs }
        this.#loader = new ReplicaLoader(options, message.meta, this.#rebuilt ?? this.#machine!, nodeBytes)
        return (this.#rebuilt = undefined)
      }
      const loader = this.#loader!
      if (loader instanceof Error) throw loader
      if (message.kind === 'chunk') return loader.addSnapshotChunk(message.header, message.chunk, message.bytes)
      if (message.kind === 'record') return loader.addRecord(message.bytes)
      this.#health = message.health
      this.#start(loader.finish(systemClock.now(), message.unfinished, message.time))
    } catch (error) {
      this.#loader = error as Error
      if (message.kind !== 'finish') return
      const isProcess = (error as NodeJS.ErrnoException).code === 'MACHINE_PROCESS'
      const cause = error instanceof UnknownVersionError ? 'version' : isProcess ? 'machine' : 'data'
      this.#post({ kind: 'refused', message: this.#loader.message, cause })
    }
  }

  #start(core: ReplicaNode): void {
    const emit = (effect: ReplicaEffect): void => this.#emit(effect)
    this.#loader = undefined
    this.#core = core
    this.#post({ kind: 'loaded', status: this.#status(true) })
    this.#driver = new NodeDriver<ReplicaInput, ReplicaEffect>({
      core,
      clock: systemClock,
      loop: systemLoop,
      wire: {
        setAddress: (id, address, dial) => emit({ kind: 'address', id, address, ...(dial && { dial }) }),
        send: (to, message) => emit({ kind: 'send', to, message }),
        reply: (connection, message) => emit({ kind: 'reply', connection, message }),
      },
      write: (token, writes) => emit({ kind: 'write', token, writes }),
      other: (effect) => (effect.kind === 'reload' ? this.#reload(effect.rebuilt) : emit(effect)),
      onHalt: (reason) => emit({ kind: 'halt', reason }),
      onEvent: (name, fields) => emit({ kind: 'event', name, fields }),
      health: (sleptMs) => this.#healthNow(sleptMs),
      pulsed: this.#group.pulsed,
    })
    this.#driver.input(this.#healthNow(0))
  }

  /** The clocks are this thread's. The other measurements are the host's, which user code cannot delay. */
  #healthNow(sleptMs: Millis): Health {
    const wallAfter = systemClock.now()
    return { ...this.#health!, wallMs: wallMs(), wallAfter, doubtMs: systemClock.doubtMs, sleptMs }
  }

  /** The rebuilt state stays in this thread. The host needs only its header. */
  #reload(rebuilt: Rebuilt | undefined): void {
    this.#rebuilt = rebuilt
    this.#emit({ kind: 'reload', ...(rebuilt && { rebuilt: { header: rebuilt.header } as Rebuilt }) })
    this.#send()
    this.#driver!.stop()
    this.#core = undefined
    this.#isServing = false
  }

  #emit(effect: ReplicaEffect): void {
    const copy = detached(effect, this.#copies)
    if (this.#effects.push(copy) === 1) queueMicrotask(() => this.#send())
  }

  #send(withStats = false): void {
    if (this.#core === undefined || (this.#effects.length === 0 && !withStats)) return
    const effects = this.#effects
    this.#effects = []
    this.#copies.clear()
    this.#post({ kind: 'effects', effects, status: this.#status(withStats) })
    if (withStats || this.#areStatsDue) return
    this.#areStatsDue = true
    const sendStats = (): void => {
      this.#areStatsDue = false
      this.#send(true)
    }
    setTimeout(sendStats, Math.max(0, this.#statsAt + STATS_EVERY_MS - monotonicMs())).unref()
  }

  #status(withStats: boolean): CoreStatus {
    const core = this.#core!
    const { end, idle, resting, wantsFinalSnapshot } = core
    if (!withStats) return { end, idle, resting, wantsFinalSnapshot, stats: undefined }
    this.#statsAt = monotonicMs()
    const coreStats = { stats: core.stats, counted: core.counted, format: core.format, tokens: core.tokens }
    return { end, idle, resting, wantsFinalSnapshot, stats: coreStats }
  }

  readonly #wait: AwaitProcess = (pid, wait) => {
    // An acknowledgement must not wait for the machine.
    this.#send()
    const { cells } = this.#group
    measureTurn(cells)
    Atomics.store(cells, PID, pid)
    Atomics.add(cells, WAITS, 1)
    try {
      if (Atomics.load(cells, STOPPED) === 1) throw new Error('the replica is stopping')
      return wait()
    } finally {
      Atomics.add(cells, WAITS, 1)
    }
  }
}

/** Serves the host's messages in this worker thread. The module that `MakeMachine.thread` names calls this function. */
export function runCoreThread<Data>(machineInThread: (data: Data, wait: AwaitProcess) => MakeMachine): void {
  parentPort!.on('message', (group: GroupInThread | null) => {
    if (group === null) return parentPort!.close()
    const host = new ThreadHost(group, (wait) => machineInThread(group.machine.data as Data, wait))
    group.port.on('message', (message: ToThread) => host.onMessage(message))
  })
}

export { freeMemory } from '@coppice/runtime/server'
