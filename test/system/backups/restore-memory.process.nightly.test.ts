// The memory of the commands that read a whole store, whose values and history are far larger than its server.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { upTo, ValueModel } from '../support/large-values.ts'

/** About the private memory of a server whose cache is full. */
const SERVER_MIB = 320

async function peakMibOf(args: string[]): Promise<number> {
  let peak = 0
  const { code, err } = await runCommand(args, {
    onStarted(child) {
      const timer = setInterval(() => {
        const status = readFileSync(`/proc/${child.pid}/status`, 'utf8')
        peak = Math.max(peak, Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024)
      }, 20)
      child.once('exit', () => clearInterval(timer))
    },
  })
  expect(code, err).toBe(0)
  return peak
}

test.runIf(process.platform === 'linux')(
  'verifying, restoring, exporting and recovering need no more memory than serving',
  { timeout: 600_000 },
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'coppice-restore-memory-'))
    onTestFinished(() => rmSync(dir, { recursive: true }))
    const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
    onTestFinished(() => cluster.stop())
    const [config, replica] = [cluster.configServers[0]!, cluster.replicas[0]!]
    const db = await cluster.connect()
    // A group that uses the etcd API has the longest history in its backups.
    expect((await fetch(`http://${replica.address}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ=="}' })).ok).toBe(
      true,
    )
    const model = new ValueModel(100_000)
    for (let round = 0; round < 2; round++) await model.write(db, upTo(4_500))
    const file = join(dir, 'backup')
    expect(await runCommand(['backup', file, '--config', config.address])).toMatchObject({ code: 0 })
    await Promise.all([config.kill(), replica.kill()])
    for (const args of [
      ['backup', 'verify', file],
      ['restore', file, join(dir, 'r1')],
      ['recover', '--export', join(dir, 'export'), '--data', replica.dataDir],
      ['recover', config.dataDir, replica.dataDir, '--yes'],
    ])
      expect(await peakMibOf(args), args.join(' ')).toBeLessThan(SERVER_MIB)
    await Promise.all([config.start(), replica.start()])
    await model.checkHistory(await cluster.connect())
  },
)
