// How often a replica writes each byte of a large put, counted over all system calls of its process.
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { upTo } from '../support/large-values.ts'

const MiB = 1024 * 1024
const KEYS = upTo(8)

test('a large put is written to the log and to the value files, and a new log file is filled with zeros first', async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  onTestFinished(() => cluster.stop())
  const replica = cluster.replicas[0]!
  const { kv } = await cluster.connect({ timeout: '60s' })
  const written = (): number => Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${replica.pid}/io`, 'utf8'))![1])
  /** Overwrites the same few keys, and returns the bytes that the replica has written for each byte. */
  const put = async (totalBytes: number, valueBytes: number): Promise<number> => {
    const [value, before] = [randomBytes(valueBytes), written()]
    let bytes = 0
    for (; bytes < totalBytes; bytes += KEYS.length * valueBytes)
      await Promise.all(KEYS.map((key) => kv.bytes.put(`k${key}`, value)))
    return (written() - before) / bytes
  }

  // The journal gets each value twice, until 16 MiB of them have been put.
  await put(32 * MiB, 100_000)
  expect(await put(48 * MiB, 100_000)).toBeLessThan(3.5)
  // Each snapshot frees log files for reuse. The snapshots come at random intervals of up to 170 MiB.
  let least = Infinity
  for (let round = 0; round < 16 && least >= 2.5; round++) least = await put(48 * MiB, MiB)
  expect(least).toBeLessThan(2.5)
}, 240_000)

test('a small store that overwrites values of a few KB uses no value files', async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  onTestFinished(() => cluster.stop())
  const { kv } = await cluster.connect({ timeout: '60s' })
  const filesAfter = async (valueBytes: number): Promise<string[]> => {
    const entries = upTo(MiB / valueBytes).map((key) => ({ key: `k${key}`, value: 'x'.repeat(valueBytes) }))
    for (let i = 0; i < 24; i++) await kv.putMany(entries)
    return globSync('**/values/*', { cwd: cluster.replicas[0]!.dataDir })
  }
  expect(await filesAfter(4_096)).toEqual([])
  expect(await filesAfter(32_768)).not.toEqual([])
})
