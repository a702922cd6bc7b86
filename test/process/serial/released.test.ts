// The first release: its data opens whole, its clients work with today's servers, and its cluster is upgraded server by
// server, and back. older-programs.test.ts and older-examples.test.ts run its programs on today's package.
import { mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { startEmbedded, type EmbeddedCluster } from '@coppice/embedded'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.mjs'
import { COMMAND, type Ran, runNode } from '../../kit/command.mjs'
import { unpackPackages, unpackReleased } from '../../released/archive.mjs'
import { Load } from '../support/load.js'
import { examplesOf, wrongExamples } from '../support/readme.js'

const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-')))
/** A project with the released packages. */
const released = join(scratch, 'released')
/** Examples that need no cluster of `coppice dev`, whose processes they would stop. */
const EXAMPLES = ['hello-kv.mjs', 'feature-flags.mjs', 'rate-limiter.mjs', 'leader-election.mjs', 'bank.mjs']
let cluster: EmbeddedCluster
const addresses = (): string[] => cluster.url.slice('coppice://'.length).split(',')

beforeAll(async () => {
  unpackPackages(released)
  unpackReleased('examples', join(released, 'examples'))
}, 60_000)
afterAll(async () => {
  rmSync(scratch, { recursive: true, force: true })
})

function run(file: string, ...args: string[]): Promise<Ran> {
  // Some keep data where they are started.
  return runNode([file, ...args], { cwd: dirname(file), env: { COPPICE_CONFIG: addresses().join(',') } })
}

test('the data of 0.1.0 opens whole', async () => {
  const storage = join(scratch, 'data')
  unpackReleased('data', storage)
  const old = await startEmbedded({ storage, replicas: 1 })
  try {
    const db = await old.connect()
    const facts = JSON.parse((await db.kv.get('facts'))!) as { version: number; token: number }
    expect(await db.kv.getMany(['bound', 'lasting', 'short', 'order/7', 'fenced', 'tail'])).toEqual([
      'to a session',
      'ten years',
      'a day',
      'paid',
      'by a lock',
      'of the log',
    ])
    expect(await db.kv.count({ prefix: 'many/' })).toBe(40)
    // Done before, so not again: the first answer.
    expect(await db.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7' })).toMatchObject({
      version: facts.version,
    })
    expect(await db.kv.get('order/7')).toBe('paid')
    // Its holder is gone, and nobody has released it.
    await expect(db.lock('orders', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
    expect((await db.lock('others', {})).token).toBeGreaterThan(facts.token)
  } finally {
    await old.close()
  }
})

test("the programs of 0.1.0 run on their own packages and today's servers", async () => {
  // What they print is said of an empty store.
  cluster = await startEmbedded({ listen: true, params: DEFAULT_PARAMS })
  const pages = readdirSync(join(released, 'node_modules/@coppice'))
  const all = pages.flatMap((name) => examplesOf(join(released, 'node_modules/@coppice', name, 'README.md'), name))
  const wrong = await wrongExamples(released, all, addresses())
  for (const name of EXAMPLES) {
    const { code, err } = await run(join(released, 'examples', name))
    if (code !== 0) wrong.push(`${name}: ${code} ${err}`)
  }
  await cluster.close()
  expect(all.length).toBeGreaterThan(5)
  expect(wrong, wrong.join('\n')).toEqual([])
})

test('a put of a 0.1.0 client over a mergeable value is refused with the reason', async () => {
  cluster = await startEmbedded({ listen: true, params: DEFAULT_PARAMS })
  const db = await cluster.connect()
  await db.kv.merge([{ key: 'n', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }])
  const program = join(released, 'put.mjs')
  writeFileSync(
    program,
    `import { connect } from '@coppice/vkv'
    const db = await connect(process.env.COPPICE_CONFIG.split(','))
    const tell = ({ code, outcome, message }) => console.log(code, outcome, message)
    await db.kv.put('n', '2').catch(tell)
    await db.kv.put('n', '2', { ttl: '1m' }).catch(tell)
    await db.kv.txn().put('n', '2').commit().catch(tell)
    console.log((await db.kv.put('n', '2', { ifVersion: 1 })).ok, await db.kv.get('n'), await db.kv.delete('n') !== false)
    await db.kv.put('n', '2')
    await db.close()`,
  )
  const { code, out, err } = await run(program)
  const line = expect.stringMatching(/^INVALID_ARGUMENT not-applied .*the key has a mergeable value/)
  expect([code, err, ...out.trim().split('\n')]).toEqual([0, '', line, line, line, 'false 1 true'])
  expect(await db.kv.get('n')).toBe('2')
  await cluster.close()
})

test('a cluster of 0.1.0 is upgraded and downgraded server by server, and no call fails', async () => {
  const commands = { released: join(released, 'node_modules/@coppice/cli/bin/coppice.js'), today: COMMAND }
  const servers = await Cluster.start({ configServers: 1, replicas: 3, command: commands.released })
  onTestFinished(() => servers.stop())
  const db = await servers.connect()
  const load = new Load(db, 'upgraded', 12, [db])
  for (const command of [commands.today, commands.released]) {
    for (const { id } of servers.processes) {
      await servers.upgrade(id, command)
      await servers.whole()
      await load.moreWrites(50)
    }
  }
  await load.finish()
  expect(load.unknown).toBe(0)
})
