// A cluster changes its size with the manual's commands, while a client writes. Each host has a network namespace.
import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { Network } from '../support/network.ts'
import { layoutOf, startWriter, STEP_MS, succeeds, untilLayout } from '../support/sized-cluster.ts'

const MANUAL = readFileSync(new URL('../../../docs/operating/maintenance.md', import.meta.url), 'utf8')
const CLIENT = 6
const [THREE, FIVE] = ['r1 r2 r3', 'r1 r2 r3 r4 r5']
const network = Network.create(CLIENT)
const hosts = network === undefined ? [] : [1, 2, 3, 4, 5].map((n) => new Host({ prefix: network.on(n) }))
const first = hosts[0]!
let [url, token] = ['', '']

afterAll(async () => {
  await Promise.all(hosts.map((host) => host.remove()))
  network?.remove()
})

/** Runs the manual's command for this size. `Host` adds the data directory. */
function resize(size: number): Promise<string> {
  const [, words] = new RegExp(`^coppice (size ${size}) --data /var/lib/coppice$`, 'm').exec(MANUAL)!
  return succeeds(first, ...words!.split(' '))
}

describe.skipIf(network === undefined)('size', { timeout: 5 * STEP_MS }, () => {
  test('a group that was created on the first host grows with the cluster, unless its members were given', async () => {
    const printed = JSON.parse(await first.start(['init', '--listen', network!.addressOf(1), '-o', 'json']))
    await succeeds(first, 'group', 'create', 'early')
    await succeeds(first, 'group', 'create', 'single', '--members', '1')
    for (const host of hosts.slice(1, 3)) await host.start(['join'], { stdin: `${printed.join}\n` })
    await untilLayout(first, { size: 3, voters: 'c1 c2 c3', main: THREE, early: THREE, single: 'r1' })
    url = JSON.parse(await succeeds(first, 'invite', '-o', 'json')).url
    token = printed.appToken
  })

  test('three hosts grow to five under writes', async () => {
    const writer = startWriter(url, token, network!.on(CLIENT))
    await writer.more()
    for (const host of hosts.slice(3)) await host.start(['join'], { stdin: await succeeds(first, 'invite') })
    await resize(5)
    expect(await layoutOf(first)).toEqual({ size: 5, voters: 'c1 c2 c3 c4 c5', main: FIVE, early: FIVE, single: 'r1' })
    await writer.more()
    await writer.finish()
  })

  test('five hosts survive the loss of each pair', async () => {
    const writer = startWriter(url, token, network!.on(CLIENT))
    await writer.more()
    for (const pair of hosts.flatMap((one, i) => hosts.slice(i + 1).map((other) => [one, other]))) {
      for (const host of pair) host.signalAll('SIGKILL')
      await Promise.all(pair.map((host) => host.kill()))
      await writer.more()
      await Promise.all(pair.map((host) => host.start(['run'])))
      await untilLayout(first, { main: FIVE, early: FIVE })
    }
    await writer.finish()
  })

  test('five hosts shrink to three under writes, and a spare stands in only until the host returns', async () => {
    const writer = startWriter(url, token, network!.on(CLIENT))
    await writer.more()
    await resize(3)
    expect(await layoutOf(first)).toEqual({ size: 3, voters: 'c1 c2 c3', main: THREE, early: THREE, single: 'r1' })
    await hosts[2]!.kill()
    await untilLayout(first, { main: expect.stringMatching(/^r1 r2 r[45]$/) })
    await hosts[2]!.start(['run'])
    await untilLayout(first, { main: THREE, early: THREE })
    await writer.more()
    await writer.finish()
  })

  test('hosts that gave up their votes can vote again, and a placed group follows the size when it is named', async () => {
    await resize(5)
    await succeeds(first, 'size', '5', '--group', 'single')
    expect(await layoutOf(first)).toEqual({ size: 5, voters: 'c1 c2 c3 c4 c5', main: FIVE, early: FIVE, single: FIVE })
  })
})
