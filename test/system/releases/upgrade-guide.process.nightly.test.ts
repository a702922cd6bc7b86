// Runs the commands of docs/operating/upgrade.md on three hosts: an upgrade with a hold, and then the downgrade. Each
// host is a directory with a loopback address, and small scripts stand in for sudo, ssh, npm and systemctl.
// They keep the permissions of an installed host: the operator has the keys for ssh, and needs sudo for everything else.
import { execFile } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { THIS_RELEASE } from '@coppice/protocol'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { COMMAND, withoutSettings } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'
import { PREVIOUS } from '../support/released-packages.ts'
import { unpackPackages } from '../../released/archive.mjs'

const GUIDE = readFileSync(new URL('../../../docs/operating/upgrade.md', import.meta.url), 'utf8')

const NEEDS_SUDO = '[ -n "$IS_SUDO" ] || { echo "$0: permission denied" >&2; exit 1; }'
const SCRIPTS = {
  sudo: 'unset COPPICE_URL COPPICE_TOKEN; IS_SUDO=1 exec "$@"',
  ssh: '[ -z "$IS_SUDO" ] || exit 255; export ROOT="$HOSTS/$1"; shift; exec "$@"',
  // The last argument is the tarball, which here holds the path of that release's command.
  npm: `${NEEDS_SUDO}; for tarball; do :; done; cp "$tarball" "$ROOT/installed"`,
  coppice: `case "$*" in *--data*) ${NEEDS_SUDO} ;; esac; exec "$NODE" "$(cat "$ROOT/installed")" "$@"`,
  // Starts a host in the background, with the environment file of its unit.
  serve: `set -a; [ ! -f "$ROOT/etc/coppice/environment" ] || . "$ROOT/etc/coppice/environment"
    coppice "$@" --data "$ROOT/var/lib/coppice" -o json >"$ROOT/out" 2>>"$ROOT/err" </dev/null &
    echo $! >"$ROOT/pid"`,
  systemctl: `${NEEDS_SUDO}; pid=$(cat "$ROOT/pid"); kill "$pid"
    while ps -o stat= -p "$pid" | grep -qv Z; do sleep 0.1; done
    serve run`,
}

/** The shell blocks of a section of the guide. */
function blocksOf(heading: string): string[] {
  const section = GUIDE.split(/^## /m).find((each) => each.startsWith(`${heading}\n`))!
  return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block]) =>
    block!.replace(/ (\/(?:opt|etc|var\/lib)\/coppice)/g, ' "$$ROOT"$1'),
  )
}

test('the guide upgrades three hosts of the previous release and downgrades them', { timeout: 600_000 }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-upgrade-guide-'))
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`
  const hosts = [1, 2, 3].map((n) => `${network}.${n}`)
  const read = (host: string, name: string) => readFileSync(join(dir, host, name), 'utf8')
  const started: string[] = []
  onTestFinished(async () => {
    // The servers of a host exit with it. A host that has refused to start is gone already.
    for (const host of started) await run(host, 'kill -9 "$(cat "$ROOT/pid")" || true')
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 })
  })
  mkdirSync(join(dir, 'bin'))
  for (const [name, script] of Object.entries(SCRIPTS))
    writeFileSync(join(dir, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const released = join(unpackPackages(join(dir, 'released'), PREVIOUS), '@coppice/cli/bin/coppice.js')

  async function run(host: string, script: string, variables = {}): Promise<string> {
    const PATH = `${join(dir, 'bin')}:${process.env['PATH']}`
    const env = { ...withoutSettings(), ...variables, PATH, NODE: process.execPath, HOSTS: dir, ROOT: join(dir, host) }
    return (await promisify(execFile)('sh', ['-ec', script], { env })).stdout
  }
  async function follow(heading: string): Promise<void> {
    const variables = { COPPICE_URL: first!.url, COPPICE_TOKEN: first!.token }
    for (const block of blocksOf(heading))
      for (const host of block.includes('coppice restart') ? hosts.slice(0, 1) : hosts)
        await run(host, block, variables)
  }
  const status = (flags = '') => run(hosts[0]!, `sudo coppice status --data "$ROOT/var/lib/coppice" ${flags}`)
  /** The release of each voter and member, by the program that its process runs. */
  async function versions(): Promise<string[]> {
    let serving: { role: string; pid: number }[] = []
    // One status may lack the servers that a busy host keeps from answering.
    const hasAll = async (): Promise<boolean> => {
      const { processes } = JSON.parse(await status('-o json')) as { processes: typeof serving }
      serving = processes.filter(({ role }) => /^(leader|configsvc|primary|backup)$/.test(role))
      return serving.length === 6
    }
    await until('three voters and three members', hasAll, 120_000)
    const programs = await Promise.all(serving.map(({ pid }) => run(hosts[0]!, `ps -ww -o args= -p ${pid}`)))
    return programs.map((program) => (program.includes(join(dir, 'released')) ? PREVIOUS : THIS_RELEASE))
  }

  let first: { url: string; token: string; join: string } | undefined
  for (const host of hosts) {
    mkdirSync(join(dir, host, 'opt/coppice'), { recursive: true })
    writeFileSync(join(dir, host, `opt/coppice/coppice-${PREVIOUS}.tgz`), released)
    writeFileSync(join(dir, host, `opt/coppice/coppice-${THIS_RELEASE}.tgz`), COMMAND)
    writeFileSync(join(dir, host, 'installed'), released)
    await run(host, `${first ? `COPPICE_JOIN='${first.join}' sudo serve join` : 'sudo serve init'} --listen ${host}`)
    started.push(host)
    await until(`the output of ${host}`, () => read(host, 'out').trim().endsWith('}'), 120_000)
    first ??= JSON.parse(read(host, 'out'))
  }
  expect(await versions()).toEqual(Array(6).fill(PREVIOUS))
  const url = first!.url.replace(`${hosts[0]}:7101`, hosts.map((host) => `${host}:7101`).join())
  await using db = await connect(url, { token: first!.token, timeout: '120s' })
  const load = new Load(db, 'load', 1, [db])

  await follow('Upgrade')
  expect(await versions()).toEqual(Array(6).fill(THIS_RELEASE))
  await (await db.semaphore('exporters', { limit: 2 }).acquire()).release()
  await load.moreWrites(20)
  expect(await status()).toContain(`downgrade: possible to ${PREVIOUS}; held at ${PREVIOUS} by r1, r2, r3`)

  await follow('Downgrade')
  expect(await versions()).toEqual(Array(6).fill(PREVIOUS))
  await load.moreWrites(20)
  await load.finish()
  expect(load.unknown).toBe(0)
})
