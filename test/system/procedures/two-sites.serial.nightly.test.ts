// Runs the commands of docs/operating/standbys.md under writes: a move to the far site and back, and then the loss of the
// first site, a recovery and the return. The manual's address 10.0.0.N is 127.0.0.N here.
import type { ChildProcess } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, describe, expect, test } from 'vitest'
import { runbook } from '../../drill/runbook.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { layoutOf, startWriter, STEP_MS, succeeds, untilLayout } from '../support/sized-cluster.ts'
import { eventually, expectNoAdvice, serversOf } from './site.ts'

const HOME = { voters: 'c1 c2 c3', main: 'r1 r2 r3', orders: 'r1 r2 r3' }
const NAME = 'coppice.test'
const dir = mkdtempSync(join(tmpdir(), 'coppice-sites-'))
const hosts = new Map<string, Host>()
const host = (n: number): Host => hosts.get(`10.0.0.${n}`)!
let [port, url, token] = ['', '', '']

afterAll(async () => {
  await Promise.all([...hosts.values()].map((each) => each.remove()))
  rmSync(dir, { recursive: true })
})

/** Runs a line of the manual on its host, and returns its output. */
async function run({ ip, line }: { ip: string; line: string }): Promise<string> {
  if (line === 'systemctl stop coppice') return String((await hosts.get(ip)!.stop()).code)
  const [command, file] = line.replace(' --data /var/lib/coppice', '').split(' > ') as [string, string?]
  const args = command
    .replaceAll('10.0.0.', '127.0.0.')
    .replace(/--listen \S+/, `$&:${port}`)
    .split(' ')
    .slice(1)
    .map((word) => (/^(join-line|\w+\.(backup|key))$/.test(word) ? join(dir, word) : word))
  const isNew = /^(init|join)$/.test(args[0]!)
  if (isNew) hosts.set(ip, new Host())
  const serves = isNew || (args[0] === 'recover' && !args.includes('--dry-run'))
  const out = await (serves ? hosts.get(ip)!.start(args) : succeeds(hosts.get(ip)!, ...args))
  if (file !== undefined) writeFileSync(join(dir, file), out)
  return out
}

const on = (n: number, args: string): Promise<string> => run({ ip: `10.0.0.${n}`, line: `coppice ${args}` })

/** A client that connects now must find every write of the earlier steps. */
async function expectServed(at: string, step: number): Promise<void> {
  const db = await connect(at, { token, timeout: STEP_MS })
  try {
    expect(await db.kv.count({ prefix: 'steps/' })).toBe(step)
    await db.kv.put(`steps/${step}`, 'done')
  } finally {
    await db.close()
  }
}

/** The replicas that had to copy the whole state in order to become members, in the epochs after `since`. */
async function fullCopies(at: Host, since: number): Promise<string[]> {
  const { epochs } = JSON.parse(await succeeds(at, 'epochs', '-o', 'json')) as {
    epochs: { epoch: number; catchUp: { id: string; how: string }[] }[]
  }
  const later = epochs.filter(({ epoch }) => epoch > since).flatMap(({ catchUp }) => catchUp)
  expect(later).not.toEqual([])
  return later.filter(({ how }) => how === 'full').map(({ id }) => id)
}

/** Returns a location with one scheduled backup. */
async function scheduledBackup(recipient: string): Promise<string> {
  const location = join(dir, 'scheduled')
  let schedule: ChildProcess | undefined
  const ended = host(1).coppice(['backup', location, '--every', '1h', '--encrypt-to', recipient], {
    onStarted: (child) => void (schedule = child),
  })
  await eventually('a backup', () => on(1, `backup verify ${location} --identity backup.key`))
  schedule!.kill()
  await ended
  return location
}

const expectHealthy = (at: Host): Promise<void> => eventually('a healthy cluster', () => succeeds(at, 'doctor'))

describe.skipIf(process.platform !== 'linux')('two sites', { timeout: 4 * STEP_MS }, () => {
  test('are set up as three hosts and a standby', async () => {
    port = (await freeAddress()).split(':')[1]!
    const printed = JSON.parse(await on(1, 'init --listen 10.0.0.1 -o json'))
    ;({ url, appToken: token } = printed)
    writeFileSync(join(dir, 'join-line'), printed.join)
    for (const n of [2, 3]) await on(n, `join --listen 10.0.0.${n} --from join-line`)
    await untilLayout(host(1), { main: HOME.main })
    await on(1, 'group create orders')
    for (const step of runbook('A copy at another site', 'standbys.md')) await run(step)
    await untilLayout(host(1), HOME)
    await expectServed(url, 0)
  })

  test('a demotion that would leave two voters is refused', async () => {
    const { code, err } = await host(1).coppice(['host', 'demote', 'r3'])
    expect(err).toContain('promote another host first')
    expect(code).toBe(4)
  })

  test('the cluster moves to the far site and back, without a failed call, a full copy or another URL', async () => {
    const { epoch } = JSON.parse(await succeeds(host(1), 'status', '-o', 'json'))
    const writer = startWriter(url, token)
    const steps = runbook('A planned move', 'standbys.md')
    const layouts = [{ voters: 'c4', main: 'r4', orders: 'r4' }, HOME]
    for (const [i, layout] of layouts.entries()) {
      for (const step of steps.splice(0, 2)) await writer.more().then(() => run(step))
      expect(await layoutOf(host(4))).toMatchObject(layout)
      await expectServed(url, i + 1)
      await expectNoAdvice([...hosts.values()], { isOnOneHost: layout !== HOME })
    }
    await writer.more()
    await writer.finish()
    expect(await fullCopies(host(1), epoch)).toEqual([])
    await expectHealthy(host(1))
  })

  test('after the loss of the first site, the standby recovers with the same CA, and the cluster returns', async () => {
    await on(1, `certs names --add ${NAME}`)
    const recipient = (await on(1, 'backup keygen backup.key')).trim()
    await on(1, `backup sunday.backup --encrypt-to ${recipient}`)
    await on(1, 'certs rotate-ca')
    await on(1, `backup monday.backup --encrypt-to ${recipient}`)
    const location = await scheduledBackup(recipient)
    await eventually('the copy', () => on(4, 'kv get steps/2 --stale'))
    await Promise.all([1, 2, 3].map((n) => host(n).remove()))
    const [stop, plan, recover, ...way] = runbook('When the first site is lost', 'standbys.md')
    await run(stop!)
    expect(await on(4, 'recover --dry-run')).toMatch(/any other group: LOST[^]*a new CA is created.*--ca-from/)
    const planWith = (backup: string) =>
      host(4).coppice(['recover', '--dry-run', '--ca-from', backup, '--identity', join(dir, 'backup.key')])
    expect(await planWith(join(dir, 'sunday.backup'))).toMatchObject({
      code: 4,
      err: expect.stringContaining('another CA'),
    })
    expect((await planWith(location)).out).toContain('taken from the backup')
    expect(await run(plan!)).toContain("The key of the cluster's CA is taken from the backup")
    await run(recover!)
    const shown = (): X509Certificate => new X509Certificate(serversOf(host(4))[0].credentials.chain)
    await eventually('the DNS name', () => expect(shown().checkHost(NAME)).toBe(NAME))
    // This stands for a DNS name that is pointed at the far host.
    const moved = url.replace('127.0.0.1', '127.0.0.4')
    await expectServed(moved, 3)
    const writer = startWriter(moved, token)
    for (const step of way) await writer.more().then(() => run(step))
    await writer.more()
    await writer.finish()
    const { voters, main, orders } = await layoutOf(host(1))
    expect([voters, main, orders]).toEqual(['c5 c6 c7', 'r5 r6 r7', 'r5 r6 r7'])
    await expectServed(url, 4)
    await eventually('the copy', () => on(4, 'kv get steps/4 --stale'))
    await eventually('the end of the rotation', () => on(1, 'certs rotate-ca --drop-old'))
    await expectNoAdvice([...hosts.values()])
    await expectHealthy(host(1))
  })
})
