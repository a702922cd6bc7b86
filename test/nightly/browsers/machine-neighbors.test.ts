// A machine in an additional group misbehaves beside the key-value store, and an operator handles its pending work.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Dev } from '../../kit/dev.mjs'
import { pause, rounds, until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../../process/support/browser.js'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = `import { command, defineMachine } from '@coppice/machine'
const { cpuUsage } = process
const cpuMs = ({ user, system } = cpuUsage()) => (user + system) / 1000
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
    ring: command(() => { throw new Error('<b>no bell</b>') }),
  },
})`

/** A soak run's burst needs 50 seconds of CPU time on the primary. */
const BURST = { timeout: rounds(300_000, 900_000) }

const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-neighbors-'))
const dev = new Dev(join(dir, 'data'))
let app: Any
let main: Db
let other: Db
beforeAll(async () => {
  symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(dir, 'node_modules'))
  writeFileSync(join(dir, 'app.mjs'), MODULE)
  const layout = ['--config-servers', '1', '--replicas', '2', '--spares', '0']
  await dev.start([...layout, '--machines', dir], { NODE_OPTIONS: '--max-old-space-size=256' })
  await dev.succeed('--timeout', '100s', 'group', 'create', 'app', '--machine', 'app.mjs')
  ;({ app } = await import(/* @vite-ignore */ pathToFileURL(join(dir, 'app.mjs')).href))
  main = await connect(dev.url, { timeout: '100s' })
  other = await connect(dev.url, { group: 'app', ...BURST })
})
afterAll(async () => {
  await Promise.all([main?.close(), other?.close()])
  await dev.remove()
  rmSync(dir, { recursive: true, force: true })
})

/** Puts keys until `work` has ended, and returns how many it has put. Prints their 99th percentile. */
async function putsDuring(name: string, work: Promise<unknown>): Promise<number> {
  const times: number[] = []
  const ended = work.then(() => 'ended')
  do {
    const begun = performance.now()
    await main.kv.put('beat', name)
    times.push(performance.now() - begun)
  } while ((await Promise.race([ended, pause(10)])) !== 'ended')
  const p99 = times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)]!
  process.stdout.write(`  ${name}: ${times.length} puts, p99 ${p99.toFixed(1)} ms\n`)
  return times.length
}

test(
  'the store keeps serving while a machine on the same servers loops, fills its heap or works off a burst',
  BURST,
  async () => {
    const calls = other.machine(app) as Any
    await calls.short()
    await putsDuring('idle', pause(rounds(200, 5_000)))
    const failure = (name: string) => expect(calls[name]()).rejects.toThrow(name === 'sparse' ? /sparse|list/ : name)
    // A server that ran the call itself could finish at most one put before the call and one after it.
    for (const name of ['loop', 'parse']) expect(await putsDuring(name, failure(name))).toBeGreaterThan(3)
    for (const name of ['sparse', 'exit']) await putsDuring(name, failure(name))
    const length = rounds(100, 10_000)
    await putsDuring('burst', Promise.all(Array.from({ length }, () => calls.short())))
    expect(await calls.short()).toBe(length + 2)
    process.stdout.write(`  failovers: ${dev.out.match(/failover/g)?.length ?? 0}\n`)
  },
)

test.skipIf(BROWSER === undefined)('the dashboard lists a timer that fails, and retries and cancels it', async () => {
  const id = await (other.machine(app) as Any).plan()
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.goto(new URL('?group=app', /look: +(http\S+)/.exec(dev.out)![1]).href)
  await page.getByRole('cell', { name: 'Error: <b>no bell</b>' }).waitFor()
  await page.getByRole('button', { name: `Retry ${id}` }).click()
  await page.getByText(`${id} was retried`).waitFor()
  await page.getByRole('button', { name: `Cancel ${id}` }).click()
  await until('the cancellation', async () => (await app.pendingWork(other)).length === 0)
  await page.getByText('No work is pending.').waitFor()
})
