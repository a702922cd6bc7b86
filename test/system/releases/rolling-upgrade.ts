// A cluster of the previous release with a user's state machine is upgraded and downgraded server by server, while
// clients of both releases call it, and share a queue. No call fails, and no call or job is lost or executed twice.
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { connectAdmin } from '@coppice/clerk'
import { nodeBytes } from '@coppice/runtime'
import { connect, type Db } from '@coppice/vkv'
import { KvMachine } from '@coppice/vkv/core'
import { expect, onTestFinished } from 'vitest'
import { COMMAND, runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, isSoak, pause, until } from '../../kit/index.mjs'
import { shop } from '../../released/0.2.0/shop-2.mjs'
import { startJobLoad } from '../support/job-load.ts'
import { Load } from '../support/load.ts'
import { install, PREVIOUS } from '../support/released-packages.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
export const CONFIG_SERVERS = ['c1', 'c2', 'c3']
export const REPLICAS = ['r1', 'r2', 'r3']
/** The pause between two sales, in ms, which leaves CPU time for the servers. */
const PACE_MS = 20

/** Calls `sell` one call after the other, until `finish`. */
function seller(machine: object) {
  const calls = machine as { sell(): Promise<number> }
  const sold: number[] = []
  let isStopping = false
  const selling = (async () => {
    while (!isStopping) {
      sold.push(await calls.sell())
      if (!isSoak) await pause(PACE_MS)
    }
  })()
  const more = async (goal = sold.length + 10) => Promise.race([selling, until('sales', () => sold.length >= goal)])
  selling.catch(() => undefined)
  return { sold, more, finish: () => ((isStopping = true), selling) }
}

export const SLOW = { timeout: 600_000 }
export const NEWEST = new KvMachine(nodeBytes).versions.at(-1)!

/** Starts a cluster of the previous release, and the load. */
export async function startLoaded() {
  const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-upgrade-')))
  const directories = { released: join(scratch, 'released'), today: join(scratch, 'opt/today') }
  // Vitest would transform the stored bundle, which the old client imports, anywhere else.
  const data = join(scratch, 'node_modules/data')
  const old = await install(directories.released, PREVIOUS)
  mkdirSync(directories.today, { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(directories.today, 'node_modules'), 'junction')
  for (const directory of Object.values(directories))
    cpSync(join(root, 'test/released/0.2.0/shop-2.mjs'), join(directory, 'shop.mjs'))
  const commands = { released: old.command, today: COMMAND }

  const at: Record<string, string> = {}
  for (const id of [...CONFIG_SERVERS, ...REPLICAS]) at[id] = await freeAddress()
  const config = CONFIG_SERVERS.map((id) => at[id]!)
  const servers = new Map<string, Host>()
  let log = ''
  function start(id: string, release: keyof typeof commands, hold?: string): Promise<unknown> {
    const flags = CONFIG_SERVERS.includes(id)
      ? ['--peers', CONFIG_SERVERS.map((each) => `${each}=${at[each]}`).join()]
      : ['--config', config.join(), '--machines', directories[release]]
    if (hold) flags.push('--hold-version', hold)
    const cwd = release === 'today' ? scratch : directories.released
    const server = Host.server(data, id, at[id]!, flags, { command: commands[release], cwd })
    server.onLine = (line) => (log += `${line}\n`)
    servers.set(id, server)
    return server.start()
  }
  const clients: { close(): unknown }[] = []
  onTestFinished(async () => {
    await Promise.all(clients.map((client) => client.close()))
    // After SIGTERM the replicas would wait to leave their groups, which have no config servers any more.
    await Promise.all([...servers.values()].map((server) => server.kill()))
    rmSync(scratch, { recursive: true, force: true })
  }, 90_000)

  await Promise.all(Object.keys(at).map((id) => start(id, 'released')))
  const admins = ['main', 'shop'].map((group) => connectAdmin(config, { group, timeout: '30s' }))
  clients.push(...admins)
  const isReady = async (id: string) => (await fetch(`http://${at[id]}/readyz`)).ok
  const whole = async (ofGroups: typeof admins, ids: readonly string[] = Object.keys(at)) => {
    for (const id of ids) await until(`${id} ready`, () => isReady(id), 120_000)
    for (const admin of ofGroups)
      await until(
        `the members among ${ids}`,
        async () => {
          const { members } = (await admin.getGroup()).state
          return ids.every((id) => !REPLICAS.includes(id) || members.includes(id))
        },
        120_000,
      )
  }
  await whole(admins.slice(0, 1))
  const create = ['--config', config.join(), '--timeout', '60s', 'group', 'create', 'shop', '--machine', 'shop.mjs']
  expect(await runNode([commands.released, ...create])).toMatchObject({ code: 0 })
  await whole(admins)

  const loads: Load[] = []
  const stores: Record<string, Db> = {}
  const sellers: ReturnType<typeof seller>[] = []
  for (const [name, connectWith] of Object.entries({ released: old.client.connect, today: connect })) {
    const dbs = await Promise.all(['main', 'shop'].map((group) => connectWith(config, { group, timeout: '120s' })))
    const [main, shopDb] = dbs as [Db, Db]
    clients.push(...dbs)
    stores[name] = main
    loads.push(new Load(main, name, 3, [main]))
    const stored = pathToFileURL(join(data, 'r1/groups/shop/machine/shop-2.mjs')).href
    sellers.push(seller(shopDb.machine(name === 'today' ? shop : (await import(/* @vite-ignore */ stored)).shop)))
  }
  const jobs = startJobLoad(stores)

  async function roll(ids: readonly string[], release: keyof typeof commands, hold?: string): Promise<void> {
    for (const [i, id] of ids.entries()) {
      await servers.get(id)!.stop()
      await start(id, release, hold)
      // Without a hold, a replica that a busy host leaves out before its turn cannot return until then.
      await whole(admins, release === 'today' && hold === undefined ? ids.slice(0, i + 1) : ids)
      await Promise.all([...loads.map((load) => load.moreWrites(20)), ...sellers.map(({ more }) => more())])
    }
  }
  async function finish(): Promise<void> {
    await Promise.all(loads.map((load) => load.moreWrites(20)))
    await Promise.all(sellers.map(({ more }) => more()))
    await Promise.all([...loads, ...sellers, jobs].map((each) => each.finish()))
    expect(loads.map((load) => load.unknown)).toEqual([0, 0])
    const sold = sellers.flatMap((each) => each.sold).sort((a, b) => a - b)
    expect(sold).toEqual(sold.map((_, i) => i + 1))
    expect(log).not.toMatch(/accept-machine-change|statesDiffer|historyForked|copyRefused/)
  }
  const hasSwitched = () => new RegExp(`versionSwitched.*${NEWEST}`).test(log)
  const status = async () => (await runNode([COMMAND, '--config', config.join(), 'status'])).out
  return { roll, finish, hasSwitched, status }
}
