// One server of the cluster as a test sees it: a process that is running, paused or crashed.
import { CoppiceError, type NodeId } from '@coppice/protocol'
import type { HostedReplica } from '@coppice/replica/server'
import type { Network } from './network.ts'

/** The controls of a running replica or config server. */
export interface Process extends Partial<Pick<HostedReplica, 'idleTime' | 'skipTime'>> {
  pause(): void
  resume(): void
  crash(): Promise<void>
  stop(): Promise<void>
  readonly stopped: Promise<{ readonly exitCode: 0 | 1; readonly reason: string }>
}

/**
 * The state of a server, as set by the test's calls to `pause`, `crash` and so on. A server that stopped unexpectedly
 * also counts as `crashed`.
 */
export type ServerState = 'running' | 'paused' | 'crashed'

export class Server {
  readonly id: NodeId
  readonly kind: 'config' | 'replica'
  readonly address: string
  state: ServerState = 'crashed'
  /** The reason why the server stopped unexpectedly, if it did. No injected fault should cause such a stop. */
  failure: string | undefined
  readonly #network: Network
  readonly #launch: () => Promise<Process>
  #process: Process | undefined
  /** State changes run one after the other. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(
    id: NodeId,
    kind: 'config' | 'replica',
    address: string,
    network: Network,
    launch: () => Promise<Process>,
  ) {
    this.id = id
    this.kind = kind
    this.address = address
    this.#network = network
    this.#launch = launch
  }

  /** The server's process, unless it is paused or has crashed. */
  get running(): Process | undefined {
    return this.state === 'running' ? this.#process : undefined
  }

  start(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.state !== 'crashed') throw this.#refused(`${this.id} is ${this.state}; crash it before you restart it`)
      const process = await this.#launch()
      this.#process = process
      this.state = 'running'
      void process.stopped.then(({ exitCode, reason }) => {
        if (exitCode === 0 || process !== this.#process) return
        this.failure = reason
        this.state = 'crashed'
      })
    })
  }

  crash(): Promise<void> {
    return this.#inTurn(async () => {
      const process = this.#process
      if (this.state === 'crashed' || process === undefined)
        throw this.#refused(`${this.id} has already crashed; restart it first`)
      this.#process = undefined
      this.state = 'crashed'
      await process.crash()
      this.#network.resume(this.id)
    })
  }

  pause(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.state === 'crashed') throw this.#refused(`${this.id} has crashed; restart it before you pause it`)
      this.state = 'paused'
      this.#network.pause(this.id)
      this.#process!.pause()
    })
  }

  resume(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.state === 'crashed') throw this.#refused(`${this.id} has crashed; restart it`)
      this.state = 'running'
      this.#process!.resume()
      this.#network.resume(this.id)
    })
  }

  stop(): Promise<void> {
    return this.#inTurn(async () => {
      const process = this.#process
      this.#process = undefined
      if (this.state === 'paused') process?.resume()
      this.#network.resume(this.id)
      this.state = 'crashed'
      await process?.stop()
    })
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const done = this.#last.then(change)
    this.#last = done.catch(() => undefined)
    return done
  }

  #refused(why: string): CoppiceError {
    return new CoppiceError(why, { code: 'CONFLICT', outcome: 'not-applied' })
  }
}
