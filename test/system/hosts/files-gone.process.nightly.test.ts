// A server whose files are taken away while it runs ends and says so: it would acknowledge what no restart finds.
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'

let cluster: Cluster
afterEach(() => cluster?.stop())

const COPIED = 'cp -a "$0" "$0.new" && mv "$0" "$0.old" && mv "$0.new" "$0"'

test.each([
  ['replica', 'directory is deleted', 'rm -r "$0"'],
  ['replica', 'directory is replaced by a copy', COPIED],
  ['replica', 'log is deleted', 'rm "$0"/log/00000001.log'],
  ['replica', 'metadata is deleted', 'rm "$0"/replica.lmdb'],
  ['config', 'directory is replaced by a copy', COPIED],
  ['config', 'register is deleted', 'rm -r "$0"/register'],
])('a %s server whose %s exits and reports why', async (kind, _, command) => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  await (await cluster.connect()).kv.put('k', 'v')
  // From here on the replica needs no new file, whose lack would end it anyway.
  const next = join(cluster.replicas[0]!.dataDir, 'log/00000002.log')
  await expect.poll(() => statSync(next).size, { timeout: 30_000 }).toBe(2 * 1024 * 1024)
  const server = cluster.processes.find((each) => each.kind === kind)!
  // A running server could create a file in the directory while the command removes or copies it.
  server.signal('SIGSTOP')
  execFileSync('sh', ['-c', command, server.dataDir])
  server.signal('SIGCONT')
  expect((await server.ending).code).toBeGreaterThan(0)
  expect(server.err).toContain(server.dataDir)
  // A slow disk may still have been flushing that file.
  expect(server.err).toMatch(/was deleted or replaced while this server was using it|ENOENT/)
})
