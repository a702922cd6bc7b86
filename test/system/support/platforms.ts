// The platforms in the manual's table, how each is installed, and the test of one of them.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { endOf, withoutSettings } from '../../kit/command.mjs'
import { condaPrograms } from '../../kit/conda.mjs'
import { freePorts } from '../../kit/index.mjs'
import { type ForeignProject, REPOSITORY } from './foreign-project.ts'
import { madeOnce } from './made-once.ts'
import { CACHE, installedFromNpm } from './runtimes.ts'

export const NOBODY = 65_534
const QEMU_FORMAT = '/usr/lib/binfmt.d/qemu-aarch64.conf'

/** A row of the table. Versions have a major and a minor number. */
interface Row {
  readonly name: string
  readonly node: string
  readonly libuv: string
}

interface Setup {
  /** Returns the command line that runs the platform's Node, or undefined if this host cannot provide it. */
  install(row: Row): Promise<readonly string[] | undefined>
  readonly arch?: 'arm64'
  readonly user?: number
}

export type Platform = Row & Setup

/** conda-forge links Node to its own libuv, as distributions do. */
async function fromConda({ node, libuv }: Row): Promise<string[] | undefined> {
  const bin = await condaPrograms(`node-with-libuv-${libuv}`, node, ['nodejs', `libuv=${libuv}`])
  return bin === undefined ? undefined : [join(bin, 'node')]
}

/** conda-forge has neither the oldest release nor one for arm64. These npm packages hold the programs from nodejs.org. */
async function fromNpm({ node }: Row, arch = 'x64'): Promise<string[]> {
  const name = `node-linux-${arch}`
  return [join(await installedFromNpm(name, `${node}.0`, arch === 'x64' ? [] : ['--force']), name, 'bin/node')]
}

/**
 * Runs Node in a mount namespace that has Debian 13's /usr, after the shell command `first`. `unshare` holds further
 * options of that program, and `prefix` starts Node.
 */
async function onDebian(row: Row, { arch = 'x64', unshare = [] as string[], first = ':', prefix = [] as string[] }) {
  if (process.getuid?.() !== 0 || spawnSync('mmdebstrap', ['--version']).status !== 0) return undefined
  const dir = join(CACHE, `debian-13-${arch}`)
  const packages = '--include=coreutils,libatomic1,libstdc++6'
  const args = ['--variant=extract', `--arch=${arch === 'x64' ? 'amd64' : arch}`, packages, 'trixie', dir]
  await madeOnce(dir, async () => void (await promisify(execFile)('mmdebstrap', args)))
  const script = `${first} && mount --bind "$0/usr" /usr && exec "$@"`
  return ['unshare', '--mount', ...unshare, 'sh', '-c', script, dir, ...prefix, ...(await fromNpm(row, arch))]
}

const SETUPS: Readonly<Record<string, Setup>> = {
  'The oldest Node 26': { install: fromNpm },
  'The Node of conda-forge': { install: fromConda },
  'Debian 13 without root, installed read-only': {
    user: NOBODY,
    install: (row) =>
      onDebian(row, {
        first: 'mount --bind -o ro ../node_modules ../node_modules',
        prefix: ['/usr/sbin/chroot', `--userspec=${NOBODY}:${NOBODY}`, '--skip-chdir', '/'],
      }),
  },
  'Debian 13 on arm64': {
    arch: 'arm64',
    // From Linux 6.7, a user namespace has its own table of binary formats, so the host's table stays as it is.
    install: (row) =>
      onDebian(row, {
        arch: 'arm64',
        unshare: ['--map-root-user'],
        first: `d=/proc/sys/fs/binfmt_misc && mount -t binfmt_misc none $d && cat ${QEMU_FORMAT} > $d/register`,
      }),
  },
}

const table = readFileSync(join(REPOSITORY, 'docs/reference/platforms.md'), 'utf8')
export const PLATFORMS = [...table.matchAll(/^\| (.+?) +\| ([\d.]+) +\| ([\d.]+) +\|$/gm)].map(
  ([, name, node, libuv]): Platform => ({ name: name!, node: node!, libuv: libuv!, ...SETUPS[name!]! }),
)
expect(
  PLATFORMS.map(({ name }) => name),
  'the rows of docs/reference/platforms.md',
).toEqual(Object.keys(SETUPS))

export const platformNamed = (name: string): Platform => PLATFORMS.find((each) => each.name === name)!

const STEPS = [
  'a secured cluster',
  "a user's machine",
  'value files',
  'the etcd API',
  'a command under a lock',
  'a workspace in a directory',
  'a backup',
  'a killed primary',
  'a restore',
]

/**
 * Runs platform/scenario.mjs in `project`, and rejects with its log unless every step succeeds. `node` is what the
 * platform's `install` has returned, and `command` is the file of `coppice` in the project's node_modules.
 */
export async function runScenario(
  platform: Platform,
  [node, ...args]: readonly string[],
  project: ForeignProject,
): Promise<void> {
  const { arch = 'x64', user = process.getuid!() } = platform
  const scenario = join(project.dir, 'scenario.mjs')
  cpSync(join(REPOSITORY, 'test/system/support/platform'), project.dir, { recursive: true })
  const cwd = join(project.dir, platform.name)
  mkdirSync(cwd)
  chmodSync(project.dir, 0o755)
  chmodSync(cwd, 0o777)
  const addresses = (await freePorts(arch === 'x64' ? 3 : 1)).map((port) => `127.0.0.1:${port}`)
  const { code, out, err } = await endOf(
    spawn(node!, [...args, scenario, join(project.dir, 'node_modules/coppice/bin/coppice.js'), ...addresses], {
      cwd,
      env: { ...withoutSettings(), HOME: cwd },
    }),
  )
  const [versions, ...steps] = out.trimEnd().split('\n')
  expect({ code, steps }, err).toEqual({ code: 0, steps: STEPS })
  expect(versions!.replace(/\.\d+,/g, ',')).toBe(
    `Node ${platform.node}, libuv ${platform.libuv}, ${arch}, user ${user}`,
  )
  // The warnings of Node, and those of V8 about its flags.
  expect(err).not.toMatch(/\(node:\d+\) |unrecognized flag|illegal value for flag/)
}
