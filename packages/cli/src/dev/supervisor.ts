// Starts, monitors, restarts and stops the processes of a dev cluster, and records them in cluster.json.
import { Child, startTimeOf } from '@coppice/server/internal/process'
import { COMMAND_FILE } from '../base/command-file.ts'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { writeClusterFile, type ClusterFile, type ClusterProcess } from '@coppice/server/internal/host'
import { printedCommand } from '@coppice/server/internal/base'
import { note, paint } from '../base/output.ts'
import { argumentsOf, type SettingFlags } from '../settings/flags.ts'
import { carryOut, HELD_DIR } from './breaking.ts'
import { untilRegistered } from './registration.ts'

export class Supervisor {
  readonly #dataDir: string
  readonly #layout: ClusterFile
  readonly #configServers: Child[]
  readonly #replicas: Child[]
  #running = false
  #stopping = false
  #stopped = false

  /** `restartMs` is the pause before a process that died is started again. */
  constructor(dataDir: string, layout: ClusterFile, restartMs: number, flags: SettingFlags) {
    this.#dataDir = dataDir
    this.#layout = layout
    mkdirSync(join(dataDir, 'logs'), { recursive: true })
    mkdirSync(join(dataDir, HELD_DIR), { recursive: true })
    const peers = layout.configServers.map(({ id, address }) => `${id}=${address}`).join(',')
    const common = ({ id, address }: ClusterProcess): string[] => [
      '--id',
      id,
      '--listen',
      address,
      '--data',
      join(dataDir, id),
    ]
    const wanted = String(layout.wanted)
    this.#configServers = layout.configServers.map((server) =>
      this.#child(server, restartMs, [
        'server',
        'configsvc',
        ...common(server),
        '--peers',
        peers,
        '--wanted',
        wanted,
        ...argumentsOf(flags, 'config'),
      ]),
    )
    this.#replicas = layout.replicas.map((replica) =>
      this.#child(replica, restartMs, [
        'server',
        'replica',
        ...common(replica),
        '--config',
        peers,
        '--group',
        layout.group,
        ...argumentsOf({ ...flags, zone: replica.zone ?? flags.zone }, 'replica'),
      ]),
    )
  }

  /** Starts all servers. Resolves when all are ready, and rejects if one cannot start. */
  async start(): Promise<void> {
    const first = this.#restored
    const others = this.#replicas.filter((child) => child !== first)
    await Promise.all(
      [...this.#configServers, ...(first === undefined ? others : [first])].map((child) => child.start()),
    )
    if (first !== undefined && others.length > 0) {
      await untilRegistered(this.#layout, first.id, () => this.#stopping)
      if (this.#stopping) return
      await Promise.all(others.map((child) => child.start()))
    }
    this.#running = true
  }

  /**
   * The replica into which a backup was restored, recognized as the only replica with data. This replica must
   * register first, or the other replicas would form an empty group.
   */
  get #restored(): Child | undefined {
    const filled = this.#replicas.filter(({ id }) => existsSync(join(this.#dataDir, id)))
    return filled.length === 1 ? filled[0] : undefined
  }

  /**
   * Stops all servers, the config servers first. Running config servers would start a new epoch whenever a replica
   * stops.
   */
  async stop(): Promise<void> {
    this.#stopping = true
    await Promise.all(this.#configServers.map((child) => child.stop()))
    await Promise.all(this.#replicas.map((child) => child.stop()))
    this.#stopped = true
    this.#save()
  }

  #child({ id }: ClusterProcess, restartMs: number, args: readonly string[]): Child {
    return new Child({
      commandFile: COMMAND_FILE,
      id,
      supervisor: { by: 'dev', carryOut: (action) => carryOut(this.#dataDir, action) },
      args,
      restartMs,
      logFile: join(this.#dataDir, 'logs', `${id}.log`),
      isHeld: () => existsSync(join(this.#dataDir, HELD_DIR, id)),
      onChange: (what, detail) => {
        this.#save()
        if (what === 'died') note(paint('red', `${id} died (${detail})`, process.stderr))
        if (what === 'ended') note(`${id} exited normally and is started again`)
        if (what === 'held') note(`${id} stays down until "${printedCommand(`chaos resume ${id}`)}"`)
        if (what === 'ready' && this.#running) note(`${id} runs again`)
      },
    })
  }

  #save(): void {
    const withPid = (processes: readonly ClusterProcess[], children: readonly Child[]): ClusterProcess[] =>
      processes.map((each, i) => ({ ...each, pid: children[i]!.pid, startTime: children[i]!.startTime }))
    const { pid } = process
    try {
      writeClusterFile(this.#dataDir, {
        ...this.#layout,
        dev: this.#stopped ? { pid: 0, startTime: '' } : { pid, startTime: startTimeOf(pid) ?? '' },
        configServers: withPid(this.#layout.configServers, this.#configServers),
        replicas: withPid(this.#layout.replicas, this.#replicas),
      })
    } catch (error) {
      // The servers keep running, and the next change writes the file again.
      note(`cannot save the list of running processes: ${(error as Error).message}`)
    }
  }
}
