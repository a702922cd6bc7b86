// An operator runs `recover` on a host that is only cut off, while the other two hosts go on acknowledging writes.
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { supersedes } from '@coppice/protocol'
import { noticesIn, readSuccession } from '@coppice/runtime/server'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Host } from '../../kit/host.ts'
import { pause, until } from '../../kit/index.mjs'
import { interrupt } from '../support/interrupt.ts'
import { Network } from '../support/network.ts'
import {
  asApplication,
  boot,
  clusterOf,
  type Deployment,
  DEPLOYMENT_SIZE,
  emptyHost,
  heal,
  newDeployment,
  partition,
  removeDeployment,
  setVariables,
  skew,
  startDeployment,
  untilWhole,
} from '../support/deployment.ts'

const network = Network.create(DEPLOYMENT_SIZE)
const inNetwork = test.skipIf(network === undefined)
const RUNBOOK = new URL('../../../docs/operating/recovery.md', import.meta.url)
const UNIT = new URL('../../../deploy/coppice.service', import.meta.url)
const LONG = { timeout: 400_000 }
let deployment: Deployment
let [first, second, third] = [] as unknown as [Host, Host, Host]

beforeAll(async () => {
  if (network === undefined) return
  deployment = newDeployment(network)
  await startDeployment(deployment, '1h')
  ;[first, second, third] = [...deployment.hosts.values()] as [Host, Host, Host]
}, 400_000)
afterAll(async () => {
  if (deployment !== undefined) await removeDeployment(deployment)
  network?.remove()
})

const untilFenced = (...hosts: Host[]) => until('fenced hosts', () => hosts.every((host) => !host.isRunning), 120_000)
const application = async (slots: number[], ...args: string[]) => {
  const { code, out, err } = await asApplication(deployment, [...args, '--timeout', '60s'], slots)
  expect(code, err).toBe(0)
  return out
}
const findingsOn = async (host: Host): Promise<{ name: string; cause: string; next: string }[]> =>
  JSON.parse((await host.coppice(['doctor', '-o', 'json'])).out).findings

inNetwork('doctor and recover say that the hosts which do not answer may be alive', LONG, async () => {
  await application([1], 'kv', 'put', 'early', 'shared')
  expect(await first.coppice(['backup', 'monday.backup'])).toMatchObject({ code: 0 })
  // On a busy host, a member may have been left out for a moment.
  await untilWhole(deployment)
  partition(deployment, 2)
  expect((await second.coppice(['doctor'])).out).toMatch(
    /may also be busy or cut off from this host, and serve other clients/,
  )
  await second.kill()
  await application([1], 'kv', 'put', 'late', 'of the majority')
  await application([3], 'kv', 'del', 'early')
  const recovered = await second.coppice(['recover', '--yes', '--no-start'])
  expect(recovered).toMatchObject({ code: 0, err: expect.stringContaining('cannot know whether those hosts are down') })
  await boot(second)
})

inNetwork('a client that sees both clusters takes the successor, and that stops the old cluster', LONG, async () => {
  await application([2], 'kv', 'get', 'early')
  expect([first.isRunning, third.isRunning]).toEqual([true, true])
  // The URL does not name the third host, which hears of the successor from the first.
  // Only the successor still has this key. On a busy host, it may answer after a short command has ended.
  await until('an answer of the successor', () => application([1, 2], 'kv', 'get', 'early'))
  await untilFenced(first, third)
  await application([1, 2], 'kv', 'put', 'new', 'of the successor')
  expect(await application([2], 'kv', 'get', 'new')).toBe('of the successor')
  for (const host of [first, third])
    await until('the count', () => /holds 2 writes that the new cluster lacks, .*could not be told/.test(host.err))
})

inNetwork(
  'under the unit file, a fenced host that is cut off reports its writes when the network heals',
  LONG,
  async () => {
    setVariables(deployment, 3, /^Environment=(.*)/m.exec(readFileSync(UNIT, 'utf8'))![1]!)
    // The command prints nothing on stdout, so `start` rejects.
    void third.start(['run']).catch(() => undefined)
    await until('the message', () => third.err.includes('ends when it has told the new cluster'))
    expect(third.isRunning).toBe(true)
    heal(deployment)
    await untilFenced(third)
    expect((await third.stop()).code).toBe(4)
    const stranded = { name: 'stranded-writes', cause: expect.stringMatching(/r3 .* holds 2 writes/) }
    expect(await findingsOn(second)).toContainEqual(expect.objectContaining(stranded))
  },
)

inNetwork('doctor on a fenced host reports the stranded writes too, and one command exports them', LONG, async () => {
  // A report can time out on a busy host.
  await until('a delivered report', async () => {
    const findings = await findingsOn(first)
    expect(findings).toMatchObject([{ name: 'fenced', effect: expect.stringContaining('holds 2 writes') }])
    return !JSON.stringify(findings).includes('could not be told')
  })
  const stranded = { name: 'stranded-writes', cause: expect.stringMatching(/r1 .* holds 2 writes/) }
  expect(await findingsOn(second)).toContainEqual(expect.objectContaining(stranded))

  // The commands of the runbook, as they are printed. The hosts share their working directory.
  const block = /## A fenced host\n.*?```sh\n(.*?)```/s.exec(readFileSync(RUNBOOK, 'utf8'))![1]!
  let host = first
  for (const line of block.trim().split('\n')) {
    if (line.startsWith('#')) host = line.includes('10.0.0.1') ? first : second
    else {
      const { code, err } = await host.coppice(line.replace(/^coppice | --data \S+/g, '').split(' '))
      expect(code, `${line}\n${err}`).toBe(0)
    }
  }
  expect((await second.coppice(['--group', 'stranded', 'kv', 'get', 'late'])).out).toBe('of the majority')
  const into = join(deployment.dir, 'stranded-writes')
  const lines = readFileSync(join(into, 'main.jsonl'), 'utf8').trim().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { coppiceExport: 'begin' },
    { key: 'late', value: 'of the majority', version: expect.any(Number) },
    { key: 'early', deleted: true, version: expect.any(Number) },
    { coppiceExport: 'end', keys: 2 },
  ])
  expect(await first.coppice(['recover', '--export', into])).toMatchObject({ code: 4 })

  // The same report does not raise the dismissed alert again.
  await boot(first)
  expect((await findingsOn(second)).map(({ name }) => name)).not.toContain('stranded-writes')
})

inNetwork('a restore on another host of the old cluster replaces the recovered one only by force', LONG, async () => {
  const restore = [
    'init',
    '--listen',
    deployment.network.addressOf(3),
    '--restore',
    'monday.backup',
    '--identity',
    deployment.identity,
  ]
  expect(await emptyHost(deployment, 3).coppice(restore)).toMatchObject({
    code: 4,
    err: expect.stringMatching(/already been restored or recovered.*"coppice join"/),
  })

  // A forced restore does replace it, even with a clock that is behind. This one is killed before its servers start.
  skew(deployment, 3, -10 * 86_400_000)
  const forced = emptyHost(deployment, 3)
  expect(await interrupt(forced, [...restore, '--force'], 'r1/FENCED')).toBe(false)
  const [restored] = noticesIn(readSuccession(join(forced.dataDir, 'c1')).notices)
  expect(
    supersedes(restored!.clusterId, await until('the recovered cluster', () => clusterOf(deployment, second))),
  ).toBe(true)
})

inNetwork(
  'a recovery on the fenced host makes its history survive, even with a clock that is behind',
  LONG,
  async () => {
    const put = (slot: number) => application([slot], 'kv', 'put', 'new', 'again', '-o', 'json').then(JSON.parse)
    const before = await put(2)
    skew(deployment, 1, -10 * 86_400_000)
    expect(await first.coppice(['recover', '--yes'])).toMatchObject({
      code: 4,
      err: expect.stringContaining('already replaced'),
    })
    expect(await first.coppice(['recover', '--yes', '--allow-data-loss', '--no-start'])).toMatchObject({ code: 0 })
    await boot(first)
    await untilFenced(second)
    await until('the count', () =>
      /holds 2 writes that the new cluster lacks.* in groups main, stranded/.test(second.err),
    )
    expect(await application([1, 2, 3], 'kv', 'get', 'late')).toBe('of the majority')
    expect((await put(1)).version).toBeGreaterThan(before.version)
  },
)

inNetwork('recover refuses a disk whose CA the newer cluster has dropped, if it sees that cluster', LONG, async () => {
  for (const flags of [[], ['--drop-old']]) {
    const { code, err } = await first.coppice(['certs', 'rotate-ca', ...flags])
    expect(code, err).toBe(0)
  }
  expect(await second.coppice(['recover', '--yes', '--allow-data-loss'])).toMatchObject({
    code: 4,
    err: expect.stringContaining("does not accept this host's certificate"),
  })
})

inNetwork(
  'if it does not, doctor names the cluster that still runs, and its advice saves the writes',
  LONG,
  async () => {
    partition(deployment, 2)
    expect(await second.coppice(['recover', '--yes', '--allow-data-loss', '--no-start'])).toMatchObject({ code: 0 })
    await application([1], 'kv', 'put', 'rotated', 'under the new CA')
    heal(deployment)
    await boot(second)
    const unfenced = async () => (await findingsOn(second)).find(({ name }) => name === 'not-fenced')
    const { cause, next } = await until(
      'the finding',
      async () => (await unfenced()) ?? pause(2_000).then(() => undefined),
      180_000,
    )
    expect(cause).toContain(deployment.network.addressOf(1))
    expect(first.isRunning).toBe(true)

    await first.kill()
    rmSync(join(deployment.dir, 'stranded-writes'), { recursive: true })
    const { code, err } = await first.coppice(/coppice (.*) --data DIR/.exec(next)![1]!.split(' '))
    expect(code, err).toBe(0)
    expect(readFileSync(join(deployment.dir, 'stranded-writes/main.jsonl'), 'utf8')).toContain('under the new CA')
  },
)

inNetwork('a stopped host that reaches no newer cluster exports all its data', LONG, async () => {
  await second.kill()
  // A killed export leaves no file that looks complete, and can be repeated.
  const command = ['recover', '--export', 'everything']
  expect(await interrupt(first, command, 'main.jsonl.unfinished')).toBe(false)
  const exported = () => readdirSync(join(deployment.dir, 'everything'))
  expect(exported()).toEqual(['main.backup.unfinished', 'restore.unfinished'])
  expect(await first.coppice(command)).toMatchObject({ code: 0 })
  expect(exported().filter((name) => name.endsWith('.unfinished'))).toEqual([])
  expect(readFileSync(join(deployment.dir, 'everything/main.jsonl'), 'utf8')).toMatch(
    /of the majority.*under the new CA/s,
  )
})
