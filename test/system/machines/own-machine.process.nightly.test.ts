// A machine of one's own on servers, as its author starts and changes it.
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Machine } from '@coppice/machine'
import { connect } from '@coppice/vkv'
import { afterAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-own-machine-'))
const module = join(dir, 'seats.ts')
const dev = Host.dev(join(dir, 'data'))
symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(dir, 'node_modules'))
afterAll(async () => {
  await dev.remove()
  rmSync(dir, { recursive: true, force: true })
})

const write = (version: number, state: string, free: string, count = '++runs'): void =>
  writeFileSync(
    module,
    `import { command, defineMachine, query } from '@coppice/machine'
import { z } from 'zod'
interface Seats { ${state}: number }
let runs = 0
export const seats = defineMachine({
  name: 'seats',
  version: ${version},
  initial: (): Seats => ({ ${state}: 100 }),
  commands: {
    take: command(z.object({ n: z.number() }), (s: Seats, { n }) => { s.${state} -= n }),
    count: command(() => ${count}),
    lose: command((s: any) => s.lost.seats),
    later: command((_, __, context) => context.after('1h', 'count')),
  },
  queries: { free: query((s: Seats) => s.${state}) },
  upgrade: { 2: (old: { free: number }) => ({ ${state}: ${free} }) },
})
`,
  )
const start = () => dev.start(['--machine', module, '--config-servers', '1', '--replicas', '2', '--spares', '0'])

interface Calls {
  take(input: { n: number }): Promise<void>
  count(): Promise<number>
  lose(): Promise<void>
  later(): Promise<string>
  free(): Promise<number>
}
/** The machine as a client with that version's module sees it. */
async function callsOf(version: number): Promise<{ calls: Calls; close(): Promise<void> }> {
  const compiled = pathToFileURL(join(dev.dataDir, 'r1', 'machine', `seats-${version}.mjs`)).href
  const { seats } = (await import(/* @vite-ignore */ compiled)) as { seats: Machine<unknown, unknown> }
  const db = await connect(`coppice://${dev.clusterJson.configServers[0]!.address}`, { timeout: '60s' })
  return { calls: db.machine(seats) as unknown as Calls, close: () => db.close() }
}

test(
  'a TypeScript module is hosted, reloaded on save, and upgraded once its step works',
  { timeout: 400_000 },
  async () => {
    write(1, 'free', 'old.free')
    await start()
    const first = await callsOf(1)
    await first.calls.take({ n: 3 })
    expect(await first.calls.free()).toBe(97)
    expect(await first.calls.count()).toBe(1)
    // The log names the place in the author's file.
    await expect(first.calls.lose()).rejects.toMatchObject({ name: 'TypeError' })
    const log = (): string => readFileSync(join(dev.dataDir, 'logs', 'r1.log'), 'utf8')
    await expect.poll(log, { timeout: 30_000 }).toMatch(/seats\.ts:12:\d/)
    await expect.poll(() => dev.output).toMatch(/seats\.ts:12:\d/)

    write(1, 'free', '1', 'syntax error')
    await expect.poll(() => dev.output).toContain('was not reloaded')
    expect(await first.calls.count()).toBe(2)
    write(1, 'free', '1', `{ class Writer { static self = Writer }; console.log('a', Writer.name); return -1 }`)
    await expect.poll(() => first.calls.count()).toBe(-1)

    write(2, 'left', '(old as any).lost.seats')
    await expect.poll(() => dev.output).toContain('it now defines seats/2')
    for (const line of ['a Writer\n', 'was reloaded', 'TypeError']) expect(dev.output.split(line), line).toHaveLength(2)
    const failed = await dev.coppice(['restart'])
    expect(failed).toMatchObject({ code: 1, err: expect.stringContaining('the upgrade to seats/2 has failed') })
    expect(await first.calls.free()).toBe(97)
    await first.close()

    write(2, 'left', 'old.free')
    const restarted = await dev.coppice(['restart', 'r1', 'r2'])
    expect(restarted, restarted.err).toMatchObject({ code: 0, err: expect.stringContaining('does not support locks') })
    await expect.poll(() => existsSync(join(dev.dataDir, 'r1', 'machine', 'seats-1.mjs'))).toBe(false)
    const second = await callsOf(2)
    await second.calls.take({ n: 7 })
    expect(await second.calls.free()).toBe(90)
    await second.close()
  },
)

test('a backup holds the code, and is restored with or without the module', async () => {
  const backup = join(dir, 'seats.backup')
  await dev.coppice(['backup', backup])
  expect(await dev.coppice(['restore', backup, join(dir, 'one', 'r1')])).toMatchObject({ code: 0 })
  expect(await dev.coppice(['restore', backup, join(dir, 'two', 'r1'), '--machine', module])).toMatchObject({ code: 0 })
})

test('after reset-cluster-id, a machine keeps its state, and does not name timers and effects as in the lost time', async () => {
  await dev.stop('SIGINT')
  const name = `again-${Math.floor(Date.now() / 1_000)}`
  expect(await dev.coppice(['reset-cluster-id', '--as', name, dev.dataDir])).toMatchObject({ code: 0 })
  await start()
  const { calls, close } = await callsOf(2)
  // Such a name begins with the index of its command.
  expect(Number.parseInt(await calls.later(), 36)).toBeGreaterThan(2 ** 50)
  expect(await calls.free()).toBe(90)
  await close()
  await dev.succeed('verify')
})
