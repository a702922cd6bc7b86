// Builds deploy/Containerfile and runs its images with buildah, without a registry or a container engine. A container has
// the image's files, user and environment, and its own process ids and host name, but no cgroups. It needs root.
import { execFile, spawn, spawnSync, type ChildProcessWithoutNullStreams as ChildProcess } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { endOf, type Ran, withoutSettings } from '../../kit/command.mjs'
import { madeOnce } from '../support/made-once.ts'
import { nodeOf } from '../../kit/conda.mjs'
import { CACHE } from '../support/runtimes.ts'

/** The type of an overlay file system, which cannot hold another one. */
const OVERLAY = 0x794c7630
/** buildah's default limits may exceed those that this process may set. */
const LIMITS = ['--ulimit', 'nofile=4096:4096', '--ulimit', 'nproc=4096:4096']

const execute = async (command: string, ...args: string[]): Promise<string> =>
  (await promisify(execFile)(command, args, { maxBuffer: Infinity })).stdout.trim()

export const canBuildImages =
  process.getuid?.() === 0 &&
  ['buildah', 'micromamba', 'mmdebstrap', 'tini'].every((name) => spawnSync(name, ['--version']).status === 0)

/** The settings of an image that a container engine applies. */
export interface ImageConfig {
  readonly StopSignal: NodeJS.Signals
  readonly Healthcheck: { readonly Test: readonly string[] }
}

/** Images and containers in a directory of their own. */
export class ImageStore {
  readonly dir = mkdtempSync(join(tmpdir(), 'coppice-images-'))
  readonly options = [
    ...['--root', join(this.dir, 'root'), '--runroot', join(this.dir, 'run'), '--storage-driver'],
    ...(statfsSync(this.dir).type === OVERLAY ? ['vfs'] : ['overlay', '--storage-opt', 'overlay.skip_mount_home=true']),
  ]

  buildah(...args: string[]): Promise<string> {
    return execute('buildah', ...this.options, ...args)
  }

  /** Makes the image `localhost/node`, which stands for node:26-trixie-slim, and has this host's npm registry. */
  async makeBase(): Promise<void> {
    const debian = join(CACHE, 'debian-13-minbase')
    await madeOnce(debian, async () => void (await execute('mmdebstrap', '--variant=minbase', 'trixie', debian)))
    const base = await this.buildah('from', 'scratch')
    const root = await this.buildah('mount', base)
    await execute('cp', '-a', `${debian}/.`, root)
    await execute('cp', '-a', `${dirname(dirname((await nodeOf(26))!))}/.`, join(root, 'usr/local'))
    const env = [
      'PATH=/usr/local/bin:/usr/sbin:/usr/bin',
      // This Node would look for the file where it was installed.
      'OPENSSL_CONF=/usr/local/ssl/openssl.cnf',
      `npm_config_registry=${await execute('npm', 'config', 'get', 'registry')}`,
    ]
    const authorities = process.env['NODE_EXTRA_CA_CERTS']
    if (authorities !== undefined) {
      cpSync(authorities, join(root, 'etc/registry-ca.pem'), { dereference: true })
      env.push('npm_config_cafile=/etc/registry-ca.pem')
    }
    await this.buildah('config', ...env.flatMap((each) => ['--env', each]), base)
    await this.buildah('commit', '--rm', '--format', 'docker', base, 'localhost/node')
  }

  /** Builds the Containerfile of `context`. `from` is its argument FROM. */
  async build(image: string, context: string, from: 'repository' | 'tarballs'): Promise<void> {
    const args = [
      '--build-arg',
      'NODE=localhost/node',
      '--build-arg',
      `FROM=${from}`,
      '--pull-never',
      '--format',
      'docker',
    ]
    const file = join(context, 'deploy/Containerfile')
    await this.buildah('build', '--isolation', 'chroot', ...LIMITS, ...args, '-f', file, '-t', image, context)
  }

  async remove(): Promise<void> {
    await this.buildah('rm', '--all')
    rmSync(this.dir, { recursive: true, force: true })
  }
}

export interface ContainerOptions {
  readonly image: string
  readonly hostname: string
  /** The command that enters the container's network namespace. */
  readonly network: readonly string[]
  /** `NAME:ADDRESS` for each name that the container can resolve. */
  readonly hosts: readonly string[]
  /** The directory of each volume on this host, by its path in the container. */
  readonly volumes: ReadonlyMap<string, string>
}

export class Container {
  log = ''
  readonly #store: ImageStore
  readonly #options: ContainerOptions
  readonly #name: string
  readonly #config: ImageConfig
  #main: { readonly child: ChildProcess; readonly ended: Promise<Ran> } | undefined

  private constructor(store: ImageStore, options: ContainerOptions, name: string, config: ImageConfig) {
    this.#store = store
    this.#options = options
    this.#name = name
    this.#config = config
  }

  static async create(store: ImageStore, options: ContainerOptions): Promise<Container> {
    const hosts = options.hosts.flatMap((each) => ['--add-host', each])
    const name = await store.buildah('from', '--pull-never', '--format', 'docker', ...LIMITS, ...hosts, options.image)
    // buildah sometimes mounts its own directory for a VOLUME over the one that it is given.
    await store.buildah('config', '--volume', '-', name)
    const root = await store.buildah('mount', name)
    // A new volume gets the content and the owner of the image's directory.
    for (const [path, dir] of options.volumes) if (!existsSync(dir)) await execute('cp', '-a', join(root, path), dir)
    return new Container(store, options, name, JSON.parse(await store.buildah('inspect', name)).Docker.config)
  }

  /** Starts the command below an init process, as `init: true` does. */
  start(command: readonly string[]): void {
    const init = spawnSync('sh', ['-c', 'command -v tini'], { encoding: 'utf8' }).stdout.trim()
    const args = ['--volume', `${init}:/usr/sbin/init:ro`, this.#name, '/usr/sbin/init', '-s', '--', ...command]
    const child = this.#spawn(['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'], args)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (this.log += data))
    this.#main = { child, ended: endOf(child) }
  }

  /** Resolves when the started command has ended. */
  get ended(): Promise<Ran> {
    return this.#main!.ended
  }

  exec(...command: readonly string[]): Promise<Ran> {
    return endOf(this.#spawn([], [this.#name, ...command]))
  }

  checkHealth(): Promise<Ran> {
    return this.exec(...this.#config.Healthcheck.Test.slice(1))
  }

  /** Sends the image's stop signal to the init process, and resolves with the container's exit code. */
  async stop(): Promise<number | null> {
    const { child, ended } = this.#main!
    process.kill(await initBelow(child.pid!), this.#config.StopSignal)
    return (await ended).code
  }

  /** Kills all processes of the container. */
  async kill(): Promise<void> {
    this.#main?.child.kill('SIGKILL')
    await this.#main?.ended
  }

  #spawn(prefix: readonly string[], args: readonly string[]): ChildProcess {
    const { network, hostname, volumes } = this.#options
    const mounts = [...volumes].flatMap(([path, dir]) => ['--volume', `${dir}:${path}`])
    const run = ['buildah', ...this.#store.options, 'run', '--isolation', 'chroot', '--hostname', hostname, ...mounts]
    const [command, ...rest] = [...network, ...prefix, ...run, ...args]
    return spawn(command!, rest, { env: withoutSettings() })
  }
}

/** The process `init` among the descendants of a process. */
async function initBelow(ancestor: number): Promise<number> {
  const lines = (await execute('ps', '-e', '-o', 'pid=,ppid=,comm=')).split('\n').map((line) => line.trim().split(/ +/))
  const family = new Set([String(ancestor)])
  for (const parent of family) for (const [pid, ppid] of lines) if (ppid === parent) family.add(pid!)
  return Number(lines.find(([pid, , name]) => family.has(pid!) && name === 'init')![0])
}
