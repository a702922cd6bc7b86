// The messages that clients and operators get when releases do not fit together, with the programs of real releases.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Cluster, type ClusterOptions } from '../../kit/cluster.ts'
import { COMMAND, runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { RELEASES } from '../../released/archive.mjs'
import { makeMembers } from '../support/large-values.ts'
import { install, PREVIOUS } from '../support/released-packages.ts'

const SLOW = { timeout: 300_000 }

async function startRelease(release: string, options: ClusterOptions) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-version-rules-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const installed = await install(dir, release)
  const cluster = await Cluster.start({ ...options, ...installed })
  onTestFinished(() => cluster.stop())
  return { cluster, client: installed.client }
}

const failure = (code: string, remedy: string) => ({ code, message: expect.stringContaining(remedy) })

test(
  'while a member is still held at 0.10.0, the group serves, and newer calls wait for its upgrade',
  SLOW,
  async () => {
    const replicaFlags = ['--hold-version', '0.10.0']
    const { cluster } = await startRelease(PREVIOUS, { configServers: 1, replicas: 2, wanted: 2, replicaFlags })
    const db = await connect(cluster.addresses, { timeout: '120s' })
    onTestFinished(() => db.close())
    const count = (timeout = '120s') => db.kv.txn().increment('count', 1).commit({ timeout })
    await db.kv.increment('count', 1)
    await expect(count()).rejects.toMatchObject(failure('INVALID_ARGUMENT', 'without --hold-version'))
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    const worker = db.queue('mail').work(() => undefined)
    await expect
      .poll(() => warn.mock.calls.join(), { timeout: 60_000 })
      .toMatch(/work "mail": the worker will try again: .*hold/)

    async function upgrade(id: string): Promise<void> {
      const replica = cluster.byId(id)
      replica.args = replica.args.filter((arg) => !replicaFlags.includes(arg))
      await cluster.upgrade(id, COMMAND)
      await makeMembers(cluster, 'r1', 'r2')
    }
    await upgrade('r1')
    expect((await cluster.primary()).id).toBe('r1')
    await db.kv.increment('count', 1)
    await db.quotas.set('logs/', '1MiB')
    await expect(count('5s')).rejects.toMatchObject(failure('TIMEOUT', 'needs vkv/13'))
    await upgrade('r2')
    await count()
    expect(await db.kv.get('count')).toBe('3')
    await db.queue('mail').enqueue(1)
    await worker.idle()
  },
)

test('a server that has skipped a release says so, and a recovery with it fences the old cluster', SLOW, async () => {
  const { cluster, client } = await startRelease(RELEASES.at(-2)!, { replicas: 3 })
  const old = await cluster.connect()
  await old.kv.put('key', 'value')
  await old.close()
  const remedy = `a rolling upgrade cannot skip a release: upgrade all servers to ${PREVIOUS} first`
  const get = () => runCommand(['kv', 'get', 'key', '--config', cluster.addresses.join(), '--timeout', '120s'])
  expect((await get()).err).toContain(remedy)

  const [config, replica] = [cluster.byId('c1'), cluster.byId('r1')]
  const oldServers = cluster.processes.filter((each) => each !== config && each !== replica)
  for (const server of [config, replica]) {
    await server.kill()
    server.command = COMMAND
    await server.start()
    await until(`the reason in /readyz of ${server.id}`, async () => {
      const response = await fetch(`http://${server.address}/readyz`)
      return response.status === 503 && (await response.text()).includes(remedy)
    })
    expect(JSON.stringify(server.events)).toContain(remedy)
    await server.kill()
  }

  const recover = () => runCommand(['recover', config.dataDir, replica.dataDir, '--yes', '--allow-data-loss'])
  expect(await recover()).toMatchObject({ code: 4, err: expect.stringContaining('still form a quorum') })
  await Promise.all(oldServers.map((server) => server.kill()))
  expect(await recover()).toMatchObject({ code: 0 })
  await Promise.all([config.start(), replica.start()])
  expect((await get()).out.trim()).toBe('value')
  await expect(client.connect([config.address], { timeout: '120s' })).rejects.toMatchObject(
    failure('PROTOCOL_VERSION', `upgrade its package to ${PREVIOUS} or later`),
  )
  await Promise.all(
    oldServers.map(async (server) => {
      // A server can be fenced before it has reported its readiness.
      await server.start().catch(() => undefined)
      expect(await server.ending).toMatchObject({ code: 1 })
      expect((await server.runToEnd()).messages).toContain('is fenced')
    }),
  )
})
