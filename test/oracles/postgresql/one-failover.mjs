// Starts two PostgreSQL nodes whose Patronis begin at one endpoint, and adopt the others from the member list. It prints
// "ready", waits for a line on stdin, kills the primary with its Patroni, and prints "failed over" after the next write.
//
//   node test/oracles/postgresql/one-failover.mjs DIR HOST:PORT
import { once } from 'node:events'
import { until } from '../../kit/index.mjs'
import { PostgresNodes } from './nodes.mjs'

const PATIENCE_MS = 120_000

const [dir, endpoint] = process.argv.slice(2)
const nodes = new PostgresNodes({ dir, etcd: [endpoint], port: 5_450, count: 2 })
try {
  for (const name of nodes.names) nodes.start(name)
  const successor = await until('a synchronous standby', () => nodes.successor(), PATIENCE_MS)
  await until('a write', () => nodes.ask("CREATE TABLE IF NOT EXISTS acked AS SELECT 'before' AS value"))
  console.log('ready')
  await once(process.stdin, 'data')
  await nodes.kill(nodes.names.find((name) => name !== successor))
  // No node is left that could acknowledge a commit.
  const write = "SET synchronous_commit = local; UPDATE acked SET value = value || ' and after' RETURNING value"
  await until(
    'a write at the successor',
    async () => (await nodes.ask(write)).includes('before and after'),
    PATIENCE_MS,
  )
  console.log('failed over')
} finally {
  process.stdin.destroy()
  await nodes.stop()
}
