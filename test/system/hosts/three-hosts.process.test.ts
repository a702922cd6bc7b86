// A cluster as its users set it up: three hosts, three commands, and a program that knows two
// variables. Each host is a network namespace with an address of its own.
import { afterAll, expect, test } from 'vitest'
import { type Ran, runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { Network } from '../support/network.ts'
import { succeeds } from '../support/sized-cluster.ts'

const MINUTE_MS = 60_000
const network = Network.create(4)
const hosts = [1, 2, 3, 4].map((i) => new Host({ prefix: network?.on(i) ?? [] }))
const [first, second, third, fourth] = hosts as [Host, Host, Host, Host]
const testInNetwork = test.skipIf(network === undefined)
let lines: { join: string; url: string; token: string }

afterAll(async () => {
  await Promise.all(hosts.map((host) => host.remove()))
  network?.remove()
})

interface StatusJson {
  readonly members: readonly string[]
  readonly processes: readonly {
    readonly id: string
    readonly role: string
    readonly authMode: string
    readonly lease: unknown
  }[]
}

/** The command as an operator gives it on the first host: without any secret. */
async function statusOn(host: Host): Promise<StatusJson> {
  return JSON.parse((await host.coppice(['status', '-o', 'json'])).out) as StatusJson
}

async function leasesOn(host: Host): Promise<number[]> {
  return (await statusOn(host)).processes.map(({ lease }) => lease).filter((lease) => typeof lease === 'number')
}

async function whole(host: Host): Promise<StatusJson> {
  return until('three config servers and three members', async () => {
    const status = await statusOn(host)
    const up = (...roles: string[]): number => status.processes.filter(({ role }) => roles.includes(role)).length
    return up('leader') === 1 && up('configsvc') === 2 && up('primary', 'backup') === 3 ? status : undefined
  })
}

const APP = `
  import { connect } from '@coppice/vkv'
  const db = await connect()
  await db.kv.put('greeting', 'hello')
  console.log(await db.kv.get('greeting'))
  await db.close()`

/** A program on a host of its own. */
function app(env: Record<string, string>): Promise<Ran> {
  return runNode(['--input-type=module', '--eval', APP], { env }, network!.on(4))
}

// The time is part of what is promised.
testInNetwork(
  'three commands set up three hosts, and an application connects with two variables',
  async () => {
    const begun = performance.now()
    lines = JSON.parse(await first.start(['init', '--listen', network!.addressOf(1), '-o', 'json'])) as typeof lines
    const joined = await Promise.all([second, third].map((host) => host.start(['join'], { stdin: `${lines.join}\n` })))
    expect(joined.map((line) => line.replace(/,.*/, '')).sort()).toEqual(['joined as r2', 'joined as r3'])
    const { processes } = await whole(first)
    expect(new Set(processes.map(({ authMode }) => authMode))).toEqual(new Set(['strict']))
    const ran = await app({ COPPICE_URL: lines.url, COPPICE_TOKEN: lines.token })
    expect(ran).toEqual({ code: 0, out: 'hello\n', err: '' })
    process.stdout.write(`  three hosts and an app after ${Math.round((performance.now() - begun) / 1_000)} s\n`)
  },
  MINUTE_MS,
)

testInNetwork('an application without a token is refused', async () => {
  const { code, err } = await app({ COPPICE_URL: lines.url })
  expect(code).toBe(1)
  expect(err).toContain('UNAUTHORIZED')
})

testInNetwork('the cluster serves without a stopped host, which returns with run', async () => {
  expect((await first.stop()).code).toBe(0)
  const url = lines.url.replace(network!.addressOf(1), network!.addressOf(2))
  expect(await app({ COPPICE_URL: url, COPPICE_TOKEN: lines.token })).toMatchObject({ code: 0 })
  await first.start(['run'])
  await whole(second)
})

testInNetwork('lease reads stay off in all groups, also in a later one and after a restart of all hosts', async () => {
  const settingAfter = async (...mode: string[]) =>
    JSON.parse(await succeeds(first, 'lease-reads', ...mode, '-o', 'json')).groups
  const both = (leaseReads: boolean) => ['main', 'later'].map((group) => ({ group, leaseReads }))
  expect(await settingAfter('off')).toEqual([{ group: 'main', leaseReads: false }])
  await succeeds(first, 'group', 'create', 'later')
  await Promise.all([first, second, third].map((host) => host.kill()))
  await Promise.all([first, second, third].map((host) => host.start(['run'])))
  await whole(first)
  expect(await app({ COPPICE_URL: lines.url, COPPICE_TOKEN: lines.token })).toMatchObject({ out: 'hello\n' })
  expect(await settingAfter()).toEqual(both(false))
  expect(await statusOn(first)).toMatchObject({ leaseReads: false })
  expect(await leasesOn(first)).toEqual([])

  await settingAfter('on')
  expect(await settingAfter()).toEqual(both(true))
  await until('three leases', async () => (await leasesOn(first)).length === 3)
})

testInNetwork('a fourth host becomes a spare', async () => {
  await fourth.start(['join'], { stdin: `${lines.join}\n` })
  const status = await until('a spare', async () => {
    const now = await statusOn(fourth)
    // A member that has stalled is a spare too, until it or the new replica has filled its place.
    const count = (...roles: string[]): number => now.processes.filter(({ role }) => roles.includes(role)).length
    return now.members.length >= 3 && count('primary', 'backup') >= 3 && count('spare') > 0 ? now : undefined
  })
  expect(status.members).toHaveLength(3)
  // Servers are listed in the order of their registration, and two hosts have joined at the same time.
  expect(status.processes.map(({ id }) => id).sort()).toEqual(['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4'])
})

testInNetwork('a join with the wrong CA fails without printing its secret', async () => {
  const wrong = lines.join.replace(/sha256:../, (start) => (start === 'sha256:00' ? 'sha256:11' : 'sha256:00'))
  const stranger = new Host({ prefix: network!.on(4) })
  await expect(stranger.start(['join', '--listen', `${network!.addressOf(4)}:7201`], { stdin: wrong })).rejects.toThrow(
    'not trusted here',
  )
  expect(stranger.err).not.toContain('join-')
  await stranger.remove()
})
