// Stands in for a kubelet: it runs the containers of a pod template as processes in a network namespace, with the
// template's commands, environment and volume mounts. The image is replaced by this checkout.
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { endOf, type Ran } from '../../kit/command.mjs'
import { shellEnv } from './shell.ts'

export interface Container {
  readonly name: string
  readonly command: readonly string[]
  readonly env: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } }
  }[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
}

export interface PodOptions {
  readonly name: string
  readonly ip: string
  readonly containers: readonly Container[]
  /** The command prefix that enters the pod's network namespace. */
  readonly inNetwork: readonly string[]
  /** Holds `hosts`, and the directories of the volumes that all pods mount. */
  readonly dir: string
  readonly apiServer: { readonly host: string; readonly port: number }
}

export class Pod {
  readonly volume: string
  /** The output of all containers. */
  log = ''
  readonly #options: PodOptions
  readonly #running = new Set<ChildProcess>()
  #isWanted = false

  constructor(options: PodOptions) {
    this.#options = options
    this.volume = join(options.dir, options.name)
  }

  start(): void {
    this.#isWanted = true
    mkdirSync(this.volume, { recursive: true })
    for (const container of this.#options.containers) this.#run(container)
  }

  /** After SIGINT, the replica does not leave its groups, as in an outage. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#isWanted = false
    const ended = [...this.#running].map((child) => new Promise((resolve) => child.once('exit', resolve).kill(signal)))
    await Promise.all(ended)
  }

  /** Like `kubectl exec` in the first container. */
  exec(...command: string[]): Promise<Ran> {
    return endOf(this.#spawn(this.#options.containers[0]!, command))
  }

  #run(container: Container): void {
    const child = this.#spawn(container, container.command)
    this.#running.add(child)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (this.log += text))
    child.once('exit', () => {
      this.#running.delete(child)
      if (this.#isWanted) this.#run(container)
    })
  }

  #spawn({ env, volumeMounts }: Container, command: readonly string[]) {
    const { name, ip, inNetwork, dir, apiServer } = this.#options
    const variables: Record<string, string> = {
      KUBERNETES_SERVICE_HOST: apiServer.host,
      KUBERNETES_SERVICE_PORT: String(apiServer.port),
    }
    const fields: Record<string, string> = { 'metadata.name': name, 'status.podIP': ip }
    // The API server omits an empty value.
    for (const each of env)
      variables[each.name] =
        each.value?.replace(/\$\((\w+)\)/g, (_, other) => variables[other]!) ??
        (each.valueFrom === undefined ? '' : fields[each.valueFrom.fieldRef.fieldPath]!)
    const sources: Record<string, string> = {
      data: this.volume,
      scripts: join(dir, 'scripts'),
      account: join(dir, 'account'),
      identity: join(dir, 'identity'),
      backups: join(dir, 'backups'),
    }
    const mounts = [...volumeMounts, { name: 'account', mountPath: '/var/run/secrets/kubernetes.io/serviceaccount' }]
      .filter((mount) => mount.name in sources)
      .map((mount) => `mkdir -p ${mount.mountPath} && mount --bind ${sources[mount.name]} ${mount.mountPath}`)
    // The mount points are created on empty file systems that only this container sees.
    const script = [
      'mount -t tmpfs none /run',
      'mount -t tmpfs none /var/lib',
      `mount --bind ${dir}/hosts /etc/hosts`,
      ...mounts,
      'exec "$@"',
    ]
    const [program, ...args] = [...inNetwork, 'unshare', '--mount', 'sh', '-c', script.join(' && '), 'sh', ...command]
    return spawn(program!, args, { env: shellEnv(variables) })
  }
}
