// A worker process that adds each job's amount to a balance, together with the job's completion.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const [url, paceMs] = process.argv.slice(2)
const db = await connect(url, { timeout: '5m' })
process.once('SIGTERM', () => void db.drain())

db.queue('payments', { attempts: 100, backoff: 50 }).work(
  async ({ id, data, complete }) => {
    await sleep(Math.random() * Number(paceMs))
    await complete(db.kv.txn().increment('balance', data.amount).increment(`paid/${id}`))
  },
  { concurrency: 8, ttl: '2s' },
)
