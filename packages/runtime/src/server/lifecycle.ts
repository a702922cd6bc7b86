// The life of a server in this process, the same for every kind of server: it starts, may be
// paused, leaves and stops in order; or it halts, or is killed. It ends once, whoever asks first,
// and its store is closed last.
import { remoteFileSystem } from '../disk/remote-file-system.js'
import type { Logger } from '../process/logger.js'
import { clearTimeout, setTimeout } from '../time/timers.js'

/** Why a server is no longer running. A host that owns its process exits with `exitCode`. */
export interface ServerStopped {
  readonly exitCode: 0 | 1
  readonly reason: string
}

/** A server that runs in this process. */
export interface RunningServer {
  /** host:port it listens on. */
  readonly address: string
  /** The host:port that it advertises to clients and other servers. */
  readonly advertised?: string | undefined
  /**
   * Asks the others to go on without this server, and resolves when they do, when nobody needs to,
   * or after `withinMs`. Then `stop`: whoever ends without a word is waited for until it is missed.
   */
  leave(withinMs: number): Promise<void>
  /** Orderly end: nothing new is taken, queued writes become durable, the store is closed. */
  stop(): Promise<void>
  /**
   * Settles once, after `stop` or after a halt; a halt does not wait for a disk that may never
   * answer.
   */
  readonly stopped: Promise<ServerStopped>
}

/** A server whose process its host can play: stop it and let it go on, or kill it. */
export interface HostedServer extends RunningServer {
  /**
   * As SIGSTOP: nothing happens until `resume`. Whoever pauses it keeps back what others send to
   * it.
   */
  pause(): void
  /** As SIGCONT. */
  resume(): void
  /**
   * As kill -9: says nothing to anybody, and abandons its store. Resolves once nothing of it is
   * open.
   */
  crash(): Promise<void>
}

/** What a server does at each turn of its life. */
export interface LivingServer {
  readonly logger: Logger
  /** Where its store is; undefined: nowhere on a disk. */
  readonly dataDir: string | undefined
  readonly store: { close(): Promise<void>; abandon(): Promise<void> }
  /** The address that it advertises, once it has started. */
  readonly advertised?: string | undefined
  /** Begins to listen and to take part; resolves to the address. */
  start(): Promise<string>
  /**
   * Tells the core to leave, which calls `left` in time; false: it has no core that anybody waits
   * for.
   */
  leave(): boolean
  suspend(): void
  resume(): void
  /** Ends all that could still use the store: core, timers, links. */
  quieten(): Promise<void>
}

/** Ends a server once, in order, and tells its host how it ended. */
export class ServerLife {
  readonly stopped: Promise<ServerStopped>
  readonly #server: LivingServer
  #ending: Promise<void> | undefined
  #onLeft: (() => void) | undefined
  #settle!: (how: ServerStopped) => void

  constructor(server: LivingServer) {
    this.#server = server
    this.stopped = new Promise((resolve) => (this.#settle = resolve))
  }

  /** It has ended, or is about to. */
  get ended(): boolean {
    return this.#ending !== undefined
  }

  /** Somebody asked it to leave: a core that comes later is told so too. */
  get leaving(): boolean {
    return this.#onLeft !== undefined
  }

  /**
   * Starts the server and gives it into the hands of its host. What was opened is closed when it
   * cannot start.
   */
  async begin(): Promise<HostedServer> {
    try {
      if (this.ended) throw new Error('stopped before it began')
      const address = await this.#server.start()
      void this.#warnOfRemoteDisk()
      return this.#hosted(address)
    } catch (error) {
      await this.#end()
      throw error
    }
  }

  /** The core has left. */
  left(): void {
    this.#onLeft?.()
  }

  /** Orderly end, also of a server that still begins: then `begin` rejects. */
  async stop(): Promise<void> {
    if (this.ended) return this.#ending
    this.#server.logger.event('stopping', {})
    await this.#end()
    this.#settle({ exitCode: 0, reason: 'stopped' })
  }

  /** Never limps on. Does not wait for the store: its disk may be what does not answer. */
  halt(reason: string): void {
    if (this.ended) return
    const { logger } = this.#server
    logger.error(reason)
    this.#settle({ exitCode: 1, reason })
    this.#end().catch((error: unknown) => logger.error(`closing failed: ${String(error)}`))
  }

  #hosted(address: string): HostedServer {
    return {
      address,
      advertised: this.#server.advertised,
      stopped: this.stopped,
      leave: (withinMs) => this.#leave(withinMs),
      stop: () => this.stop(),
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
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, withinMs)
      this.#onLeft = () => {
        clearTimeout(timer)
        resolve()
      }
      if (this.ended || !this.#server.leave()) this.#onLeft()
    })
  }

  async #crash(): Promise<void> {
    this.#ending ??= this.#endOnce(() => this.#server.store.abandon())
    await this.#ending
    this.#settle({ exitCode: 1, reason: 'crashed' })
  }

  #end(): Promise<void> {
    return (this.#ending ??= this.#endOnce(() => this.#server.store.close()))
  }

  /** The store is last, when nobody can write any more. */
  async #endOnce(endStore: () => Promise<void>): Promise<void> {
    await this.#server.quieten()
    await endStore()
  }
}
