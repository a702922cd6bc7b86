// A copy at another site, as docs/operating/standbys.md describes it. Each host has a network namespace.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { Network } from '../../kit/network.mjs'
import { STEP_MS, succeeds } from '../support/sized-cluster.ts'

const network = Network.create(2)
const [home, standby] = [1, 2].map((n) => new Host({ prefix: network?.on(n) ?? [] })) as [Host, Host]
const ADDRESS = `${network?.addressOf(2)}:7111`
let env: { COPPICE_URL: string; COPPICE_TOKEN: string }
let lostVersion = 0

afterAll(async () => {
  await Promise.all([home.remove(), standby.remove()])
  network?.remove()
})

function setLink(state: 'up' | 'down'): void {
  const [file, ...args] = network!.on(1)
  execFileSync(file!, [...args, 'ip', 'link', 'set', 'eth0', state])
}

const json = async (host: Host, ...args: string[]) => JSON.parse(await succeeds(host, ...args, '-o', 'json'))

/** Runs a program at the standby's site, and returns its output. */
async function program(source: string, more: object = {}): Promise<string> {
  const { out, err } = await runNode(
    ['--input-type=module', '--eval', source],
    { env: { ...env, ...more } },
    network!.on(2),
  )
  return out.trim() || err
}

const STALE_CALLS = `
  import { connect } from '@coppice/vkv'
  const db = await connect(undefined, { standby: '${ADDRESS}' })
  const watch = db.kv.watch('greeting', { from: 1, consistency: 'stale' })
  console.log(await db.kv.get('greeting', { consistency: 'stale' }), (await watch.next()).value.value)
  process.exit()`

/** Calls the JSON gateway of the standby's etcd API, and returns the first response. */
async function etcd(path: string, body: object, token = env.COPPICE_TOKEN) {
  const source = `
    const headers = { authorization: '${token}' }
    const response = await fetch('https://${ADDRESS}/v3${path}', { method: 'POST', headers, body: '${JSON.stringify(body)}' })
    console.log(Buffer.from((await response.body.getReader().read()).value).toString().split('\\n')[0])
    process.exit()`
  return JSON.parse(await program(source, { NODE_EXTRA_CA_CERTS: join(standby.dataDir, 'r2/tls/roots.crt') }))
}

describe.skipIf(network === undefined)('a standby at another site', { timeout: 2 * STEP_MS }, () => {
  test('joins without a vote, follows the log, and is shown with its lag', async () => {
    const lines = JSON.parse(await home.start(['init', '--listen', network!.addressOf(1), '-o', 'json']))
    env = { COPPICE_URL: lines.url, COPPICE_TOKEN: lines.appToken }
    expect(await standby.start(['join', '--standby'], { stdin: `${lines.join}\n` })).toContain('joined as standby r2')
    await succeeds(home, 'kv', 'put', 'greeting', 'hello')
    await until('the copy', async () =>
      (await standby.coppice(['kv', 'get', 'greeting', '--stale'])).out.includes('hello'),
    )
    const { members, processes } = await json(home, 'status')
    expect(members).toEqual(['r1'])
    expect(processes).toMatchObject([{ id: 'c1' }, { id: 'r1' }, { id: 'r2', standbyLagMs: expect.any(Number) }])
    expect((await etcd('/cluster/member/list', {})).members).toMatchObject([
      { name: 'r1' },
      { name: 'r2', isLearner: true },
    ])
  })

  test('cannot be left without a voter', async () => {
    const { code, err } = await home.coppice(['host', 'demote', 'r1'])
    expect([code, err]).toEqual([4, expect.stringContaining('no host would be left to vote')])
  })

  test('serves stale reads, watches and backups while it is cut off, also after a restart', async () => {
    setLink('down')
    lostVersion = (await json(home, 'kv', 'put', 'greeting', 'lost')).version
    await standby.stop('SIGINT')
    await standby.start(['run'])
    expect(await program(STALE_CALLS)).toBe('hello hello')
    expect(await program(STALE_CALLS, { COPPICE_TOKEN: `${env.COPPICE_TOKEN}x` })).toContain('UNAUTHORIZED')
    const key = btoa('greeting')
    expect((await etcd('/kv/range', { key, serializable: true })).kvs).toMatchObject([{ value: btoa('hello') }])
    expect((await etcd('/watch', { create_request: { key } })).result).toMatchObject({ created: true })
    const backup = await standby.coppice(['backup', join(standby.dataDir, 'copy.backup'), '--from', ADDRESS])
    expect(backup.code, backup.err).toBe(0)
  })

  test('is recovered only with consent to the loss, and fences the old cluster', async () => {
    const [withKey, withoutKey] = [join(home.dataDir, 'ca.backup'), join(standby.dataDir, 'copy.backup')]
    await succeeds(home, 'backup', withKey, '--plaintext-ca-key')
    await home.stop('SIGINT')
    await standby.stop('SIGINT')
    expect(await json(standby, 'recover', '--dry-run', '--ca-from', withKey)).toMatchObject({ ca: 'backup' })
    expect((await standby.coppice(['recover', '--ca-from', withoutKey])).err).toContain('does not have the key of a CA')
    const refused = await standby.coppice(['recover', '--yes'])
    expect(refused.err).toMatch(
      /STANDBY, has every write acknowledged before 20[^]*any other group: LOST[^]*add --allow-data-loss/,
    )
    const { groups } = JSON.parse(await standby.start(['recover', '--yes', '--allow-data-loss', '-o', 'json']))
    expect(groups).toMatchObject([{ standing: 'standby', completeUntil: expect.any(String) }])
    expect(await succeeds(standby, 'kv', 'get', 'greeting')).toContain('hello')
    expect((await json(standby, 'kv', 'put', 'greeting', 'again')).version).toBeGreaterThan(lostVersion)
    setLink('up')
    await home.start(['run']).catch(() => undefined)
    await until('the fence', async () => !home.isRunning, STEP_MS)
    expect(home.err).toContain('fenced')
  })
})
