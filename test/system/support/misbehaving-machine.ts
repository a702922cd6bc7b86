// A cluster with the key-value store, and with a misbehaving machine in the additional group `app`.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { connect } from '@coppice/vkv'
import { onTestFinished } from 'vitest'
import { Host } from '../../kit/host.ts'
import { rounds } from '../../kit/index.mjs'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = `import { readFileSync } from 'node:fs'
import { command, defineMachine } from '@coppice/machine'
const cpuMs = () => Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8')) / 1e6
export const app = defineMachine({
  name: 'app',
  version: 1,
  timeLimit: '500ms',
  initial: () => ({ count: 0, list: [] }),
  commands: {
    loop: command(() => { for (;;); }),
    parse: command(() => JSON.parse('[' + '{},'.repeat(2e7) + '{}]').length),
    sparse: command((s) => { s.list[1e9] = 1; s.list.forEach(() => {}) }),
    exit: command(() => process.exit(1)),
    short: command((s) => { for (const end = cpuMs() + 5; cpuMs() < end; ); return ++s.count }),
    plan: command((_, __, context) => context.after(1, 'ring')),
    planLater: command((_, __, context) => context.after(3_600_000, 'ring')),
    ring: command(() => { throw new Error('<b>no bell</b>') }),
  },
})`

/** A soak run's burst needs 50 seconds of CPU time on the primary. */
export const BURST = { timeout: rounds(300_000, 900_000) }

/** The cluster runs until the test ends. `main` and `other` are connections to its two groups. */
export async function startMisbehavingMachine() {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-neighbors-'))
  const dev = Host.dev(join(dir, 'data'))
  onTestFinished(async () => {
    await dev.remove()
    rmSync(dir, { recursive: true, force: true })
  })
  symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(dir, 'node_modules'))
  writeFileSync(join(dir, 'app.mjs'), MODULE)
  const layout = ['--config-servers', '1', '--replicas', '2', '--spares', '0']
  await dev.start([...layout, '--machines', dir], { env: { NODE_OPTIONS: '--max-old-space-size=256' } })
  await dev.succeed('--timeout', '100s', 'group', 'create', 'app', '--machine', 'app.mjs')
  const { app } = await import(/* @vite-ignore */ pathToFileURL(join(dir, 'app.mjs')).href)
  const main = await connect(dev.url, { timeout: '100s' })
  onTestFinished(() => main.close())
  const other = await connect(dev.url, { group: 'app', ...BURST })
  onTestFinished(() => other.close())
  return { dev, app, main, other, calls: other.machine(app) as Any }
}
