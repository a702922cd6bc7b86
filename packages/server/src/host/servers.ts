// The two servers of a host: starts them, restarts them when they die, and stops them in order. The config server runs
// in this process, and moves to a child process if it fails. The replica always runs in a child process, so that neither
// its load nor its death affects the config server.
import type { RunningConfigServer } from '@coppice/configsvc/server'
import { Child } from '../process/child.ts'
import { addressesOf } from '../start/options.ts'
import { confirmLearned } from './learned-servers.ts'
import { LocalConfigServer } from './local-config-server.ts'
import type { Machine } from './machine-file.ts'
import { configServerArguments, configServerOptions, replicaArguments } from './server-arguments.ts'
import type { ServerSettings } from './server-arguments.ts'

const RESTART_MS = 1_000

export class MachineServers {
  readonly #settings: ServerSettings
  readonly #commandFile: string
  #configServer: LocalConfigServer | Child | undefined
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

  /** The version of the newest configuration that the config server in this process knows, if there is one. */
  get configVersion(): number | undefined {
    return this.#configServer instanceof LocalConfigServer ? this.#configServer.version : undefined
  }

  /** The address that the config server would bind, or undefined if it runs. */
  idleAddress(machine: Machine): string | undefined {
    return this.runsConfigServer ? undefined : addressesOf(configServerOptions(machine, this.#settings)).listen
  }

  /** Resolves when the config server is ready, and rejects if it cannot start. */
  startConfigServer(machine: Machine): Promise<void> {
    const options = configServerOptions(machine, this.#settings)
    const { id, dataDir } = options
    confirmLearned(this.#settings.dataDir, machine, id)
    const serve = async (): Promise<RunningConfigServer> => {
      // Import lazily, because other commands and hosts without a config server do not need this code.
      const { createLogger } = await import('@coppice/runtime/server')
      const { serveSupervisedConfig } = await import('../start/config-server.ts')
      const logger = createLogger({ id, role: 'config', level: this.#settings.logLevel })
      return serveSupervisedConfig({ ...options, logger }, { by: 'run' })
    }
    const onDeath = (how: string): void => {
      const child = this.#childOf(id, configServerArguments(machine, this.#settings))
      this.#configServer = child
      child.startAfter(RESTART_MS)
      this.onDeath(id, how)
    }
    this.#configServer = new LocalConfigServer({ id, dataDir, serve, onDeath })
    return this.#configServer.start()
  }

  startReplica(machine: Machine): Promise<void> {
    confirmLearned(this.#settings.dataDir, machine, machine.replica.id)
    this.#replica = this.#childOf(machine.replica.id, replicaArguments(machine, this.#settings))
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

  #childOf(id: string, args: readonly string[]): Child {
    return new Child({
      id,
      supervisor: { by: 'run' },
      commandFile: this.#commandFile,
      args,
      restartMs: RESTART_MS,
      onChange: (what, detail) => {
        if (what === 'died') this.onDeath(id, detail)
      },
    })
  }
}
