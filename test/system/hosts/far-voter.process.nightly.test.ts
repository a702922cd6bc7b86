// Two near hosts are the members, and a far one votes and is a standby, as in the manual. Each host has a network namespace.
import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { Network } from '../../kit/network.mjs'
import { isInstalled } from '../../kit/servers.mjs'
import { layoutOf, startWriter, STEP_MS, succeeds, untilLayout } from '../support/sized-cluster.ts'

const MANUAL = readFileSync(new URL('../../../docs/operating/standbys.md', import.meta.url), 'utf8')
const RECIPE = 'reconfigure --to r1,r2 --standby r3'
const NEAR = { voters: 'c1 c2 c3', main: 'r1 r2' }
const CLIENT = 4
const network = isInstalled('cc') ? Network.create(CLIENT) : undefined
const hosts = network === undefined ? [] : [1, 2, 3].map((n) => new Host({ prefix: network.on(n) }))
const first = hosts[0]!
let [url, token] = ['', '']

afterAll(async () => {
  await Promise.all(hosts.map((host) => host.remove()))
  network?.remove()
})

async function findings(): Promise<{ name: string; commands: string[] }[]> {
  return JSON.parse((await first.coppice(['doctor', '-o', 'json'])).out).findings
}

/** The config leader accepts a host that has just started only once it has heard from it. */
async function followRecipe(): Promise<void> {
  await until('two near members', () => succeeds(first, ...RECIPE.split(' ')), STEP_MS)
  expect(await layoutOf(first)).toMatchObject(NEAR)
}

describe.skipIf(network === undefined)('a far voter', { timeout: 3 * STEP_MS }, () => {
  test('doctor hints at the recipe, and finds no fault with its result', async () => {
    for (const near of [1, 2]) await network!.setRoundTrip(near, 3, 60)
    const init = ['init', '--listen', network!.addressOf(1), '--zone', 'east', '-o', 'json']
    const printed = JSON.parse(await first.start(init))
    await hosts[1]!.start(['join', '--zone', 'west'], { stdin: `${printed.join}\n` })
    await hosts[2]!.start(['join', '--zone', 'overseas'], { stdin: `${printed.join}\n` })
    await untilLayout(first, { voters: 'c1 c2 c3', main: 'r1 r2 r3' })
    url = JSON.parse(await succeeds(first, 'invite', '-o', 'json')).url
    token = printed.appToken
    const usual = (await findings()).map(({ name }) => name).filter((name) => name !== 'far-member')
    const writer = startWriter(url, token, network!.on(CLIENT))
    const hint = await until('the hint', async () => (await findings()).find(({ name }) => name === 'far-member'))
    expect(hint).toMatchObject({ isHint: true, commands: [expect.stringContaining(RECIPE)] })
    await followRecipe()
    expect((await findings()).filter(({ name }) => !usual.includes(name))).toEqual([])
    await writer.finish()
  })

  test.each([
    [3, 'r1 r2'],
    [2, 'r1 r3'],
    [1, 'r2 r3'],
  ])('after the loss of host %i, writes continue on %s until it has returned', async (lost, main) => {
    const [host, survivor] = [hosts[lost - 1]!, hosts[lost % 3]!]
    const writer = startWriter(url, token, network!.on(CLIENT))
    await writer.more()
    host.signalAll('SIGKILL')
    await host.kill()
    await writer.more()
    await untilLayout(survivor, { main })
    await host.start(['run'])
    await untilLayout(survivor, NEAR)
    await writer.more()
    await writer.finish()
  })

  test('a rolling restart ends with the near members', async () => {
    for (const host of hosts) {
      await host.stop()
      await host.start(['run'])
      await untilLayout(host, NEAR)
    }
  })

  test('a restart is not announced as a stop of the group', async () => {
    // The hosts have just been restarted, and `restart` refuses a cluster that is not healthy yet.
    await until('a healthy cluster', () => succeeds(first, 'status', '--check'), STEP_MS)
    const { code, out, err } = await first.coppice(['restart', 'r1', 'r2', 'r3', '--dry-run'])
    expect(code, err).toBe(0)
    expect(out + err).not.toContain('calls wait')
  })

  test.each(['reconfigure --to r1,r2,r3', 'size 3'])(
    '%s makes the far host a member of all groups',
    async (command) => {
      if (!('orders' in (await layoutOf(first)))) await succeeds(first, 'group', 'create', 'orders')
      await followRecipe()
      expect(await layoutOf(first)).toMatchObject({ orders: 'r1 r2' })
      await succeeds(first, ...command.split(' '))
      expect(await layoutOf(first)).toMatchObject({ main: 'r1 r2 r3', orders: 'r1 r2 r3' })
    },
  )

  test('the manual has the commands of these tests', () => {
    for (const command of [RECIPE, 'size 3']) expect(MANUAL).toContain(`coppice ${command}`)
  })
})
