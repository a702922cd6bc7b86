// The two server processes of a host: starts them, restarts them when they die, and stops them in order.
import { Child } from '../process/child.js'
import type { Machine } from './machine-file.js'
import { configServerArguments, replicaArguments } from './server-arguments.js'
import type { ServerSettings } from './server-arguments.js'

const RESTART_MS = 1_000

export class MachineServers {
  readonly #settings: ServerSettings
  readonly #commandFile: string
  #configServer: Child | undefined
  #replica: Child | undefined
  /** Called when a server has died. It is started again unless `stop` is called. */
  onDeath: (id: string, how: string) => void = () => undefined

  constructor(settings: ServerSettings, commandFile: string) {
    this.#commandFile = commandFile
    this.#settings = settings
  }

  get runsConfigServer(): boolean {
    return this.#configServer !== undefined
  }

  /** Resolves when the config server is ready, and rejects if it cannot start. */
  startConfigServer(machine: Machine): Promise<void> {
    this.#configServer = childOf(
      this.#commandFile,
      machine.configServer.id,
      configServerArguments(machine, this.#settings),
      (how) => this.onDeath(machine.configServer.id, how),
    )
    return this.#configServer.start()
  }

  startReplica(machine: Machine): Promise<void> {
    this.#replica = childOf(this.#commandFile, machine.replica.id, replicaArguments(machine, this.#settings), (how) =>
      this.onDeath(machine.replica.id, how),
    )
    return this.#replica.start()
  }

  async stopConfigServer(): Promise<void> {
    const stopped = this.#configServer?.stop('SIGTERM')
    this.#configServer = undefined
    await stopped
  }

  /**
   * Stops both servers. `signal` is SIGTERM if only this host stops and the other hosts continue. The replica stops
   * first, because it needs the config servers in order to leave its group.
   */
  async stop(signal: 'SIGTERM' | 'SIGINT'): Promise<void> {
    await this.#replica?.stop(signal)
    await this.#configServer?.stop(signal)
  }
}

function childOf(commandFile: string, id: string, args: readonly string[], onDeath: (how: string) => void): Child {
  return new Child({
    id,
    supervisor: { by: 'run' },
    commandFile,
    args,
    restartMs: RESTART_MS,
    onChange: (what, detail) => {
      if (what === 'died') onDeath(detail)
    },
  })
}
