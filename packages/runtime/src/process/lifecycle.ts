// The lifecycle of a server in this process, for every role. A server starts and may be paused. It ends in one of three
// ways: it leaves and stops gracefully, it halts after a fatal error, or it is killed. A server stops only once, and
// its store is closed last.
import { within } from '@coppice/protocol'
import { remoteFileSystem } from '../disk/remote-file-system.ts'
import type { Logger } from './logger.ts'
import type { StartupError } from './startup-error.ts'
import { holdingTimers } from './time/clock.ts'

/** Why a server is no longer running. A host that owns its process exits with `exitCode`. */
export interface ServerStopped {
  readonly exitCode: 0 | 1
  readonly reason: string
  /** Set if the server has found out only after its start that it must not run, as with a copied data directory. */
  readonly error?: StartupError
}

/** A server that runs in this process. */
export interface RunningServer {
  /** The host:port that the server listens on. */
  readonly address: string
  /** The host:port that the server advertises to clients and other servers. */
  readonly advertised?: string | undefined
  /**
   * Returns the addresses of the config servers, as the server knows them now.
   * @internal
   */
  readonly configServers?: (() => readonly string[]) | undefined
  /**
   * Asks the cluster to continue without this server. Resolves when the cluster has done so, when no change is needed,
   * or after `withinMs`. Call `stop` afterwards. If a server stops without leaving, the cluster waits for it until the
   * failure detector notices that it is gone.
   */
  leave(withinMs: number): Promise<void>
  /** Stops gracefully: accepts no new work, makes queued writes durable, and closes the store. */
  stop(): Promise<void>
  /** Calls `stop`. */
  [Symbol.asyncDispose](): Promise<void>
  /**
   * Settles once, after `stop` or after the server has halted on a fatal error. After a fatal error the promise settles
   * without waiting for the disk, which may never respond.
   */
  readonly stopped: Promise<ServerStopped>
}

/** A server whose process faults can be simulated: it can be paused, resumed and killed. */
export interface HostedServer extends RunningServer {
  /**
   * Like SIGSTOP: nothing happens until `resume`. The caller must hold back the messages that others send to the
   * server.
   */
  pause(): void
  /** Like SIGCONT: resumes a paused server. */
  resume(): void
  /** Like kill -9: notifies no one and abandons the store. Resolves once all its resources are closed. */
  crash(): Promise<void>
}

/** The hooks that a server implements for each step of its lifecycle. */
export interface LivingServer {
  readonly logger: Logger
  /** The data directory; undefined for a server in memory. */
  readonly dataDir: string | undefined
  readonly store: { close(): Promise<void>; abandon(): Promise<void> }
  /** The address that the server advertises; undefined until the server has started. */
  readonly advertised?: string | undefined
  readonly configServers?: RunningServer['configServers']
  /** Starts to listen and to take part in the cluster. Resolves to the bound address. */
  start(): Promise<string>
  /**
   * Asks the protocol core to leave the cluster; the core calls `left` when it is done. Returns false if no core is
   * running, in which case no other server depends on this one.
   */
  leave(withinMs: number): boolean
  suspend(): void
  resume(): void
  /** Completes the work that precedes a graceful stop, such as accepted requests. It must limit its own duration. */
  drain?(): Promise<void>
  /** Stops everything that could still use the store: the core, timers and links. */
  quieten(): Promise<void>
}

/** Stops a server exactly once, in the right order, and reports how it stopped. */
export class ServerLife {
  readonly #stopped = Promise.withResolvers<ServerStopped>()
  readonly stopped = this.#stopped.promise
  readonly #server: LivingServer
  #ending: Promise<void> | undefined
  /** Set before the links are closed, because their callbacks may call `halt`. */
  #isEnded = false
  #isServing = false
  #refusal: StartupError | undefined
  #stopping: Promise<void> | undefined
  #onLeft: (() => void) | undefined

  constructor(server: LivingServer) {
    this.#server = server
  }

  /** Whether the server has stopped or is stopping. */
  get ended(): boolean {
    return this.#isEnded
  }

  /**
   * Whether the server was asked to leave the cluster. If the protocol core is loaded only after that request, the core
   * must then leave too.
   */
  get leaving(): boolean {
    return this.#onLeft !== undefined
  }

  /** Starts the server and returns its handle. If the start fails, everything that was opened is closed. */
  async begin(): Promise<HostedServer> {
    try {
      if (this.ended) throw new Error('the server was stopped before it had started')
      const address = await this.#server.start()
      this.#isServing = true
      void this.#warnOfRemoteDisk()
      return this.#hosted(address)
    } catch (error) {
      await this.#end()
      throw this.#refusal ?? error
    }
  }

  /** Called when the protocol core has finished leaving the cluster. */
  left(): void {
    this.#onLeft?.()
  }

  /** Stops gracefully. If the server is still starting, `begin` rejects. */
  async stop(): Promise<void> {
    return this.#ending ?? (this.#stopping ??= this.#stopOnce())
  }

  async #stopOnce(): Promise<void> {
    this.#server.logger.event('stopping', {})
    if (this.#isServing) await this.#server.drain?.()
    await this.#end()
    this.#stopped.resolve({ exitCode: 0, reason: 'stopped' })
  }

  /**
   * Stops the server after a fatal error. The method does not wait for the store to close, because the disk may have
   * caused the error.
   */
  halt(cause: string | StartupError): void {
    if (this.ended) return
    const reason = typeof cause === 'string' ? cause : cause.message
    if (typeof cause !== 'string') this.#refusal = cause
    const { logger } = this.#server
    logger.error(reason)
    this.#stopped.resolve({ exitCode: 1, reason, ...(this.#refusal && { error: this.#refusal }) })
    this.#end().catch((error: unknown) => logger.error(`closing failed: ${String(error)}`))
  }

  #hosted(address: string): HostedServer {
    return {
      address,
      advertised: this.#server.advertised,
      configServers: this.#server.configServers,
      stopped: this.stopped,
      leave: (withinMs) => this.#leave(withinMs),
      stop: () => this.stop(),
      // A method, so that a copy of this handle with another `stop` calls that one.
      [Symbol.asyncDispose]() {
        return this.stop()
      },
      pause: () => this.#server.suspend(),
      resume: () => this.#server.resume(),
      crash: () => this.#crash(),
    }
  }

  async #warnOfRemoteDisk(): Promise<void> {
    const { dataDir, logger } = this.#server
    const name = dataDir === undefined ? undefined : await remoteFileSystem(dataDir)
    if (name === undefined) return
    logger.warn(
      `data directory ${dataDir} is on a remote file system (${name}): nothing prevents a server on another host from using it too, and ` +
        'writes wait for the network. Give each server a local disk',
    )
  }

  #leave(withinMs: number): Promise<void> {
    const left = new Promise<void>((resolve) => {
      this.#onLeft = resolve
      if (this.ended || !this.#server.leave(withinMs)) resolve()
    })
    return within(holdingTimers, withinMs, left)
  }

  async #crash(): Promise<void> {
    this.#ending ??= this.#endOnce(() => this.#server.store.abandon())
    await this.#ending
    this.#stopped.resolve({ exitCode: 1, reason: 'crashed' })
  }

  #end(): Promise<void> {
    return (this.#ending ??= this.#endOnce(() => this.#server.store.close()))
  }

  /** The store is closed last, when nothing can write to it any more. */
  async #endOnce(endStore: () => Promise<void>): Promise<void> {
    this.#isEnded = true
    await this.#server.quieten()
    await endStore()
  }
}
