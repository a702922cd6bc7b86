// A worker process that adds each job's amount to a balance, together with the job's completion.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const [url, paceMs] = process.argv.slice(2)
const db = await connect(url, { timeout: '5m' })
process.once('SIGTERM', () => void db.drain())
process.once('SIGINT', () => void db.drain({ timeout: 1 }))

async function pay({ id, data, complete, transact, postpone }) {
  if (data.isPoison) process.exit(99)
  await sleep(Math.random() * Number(paceMs))
  if (Math.random() < 0.05) return postpone(20)
  if (data.amount % 50 === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
  if (data.amount % 2 === 0) return complete(db.kv.txn().increment('balance', data.amount).increment(`paid/${id}`))
  return transact(async (t) => {
    t.put(`paid/${id}`, String(Number((await t.get(`paid/${id}`)) ?? 0) + 1))
    t.increment('balance', data.amount)
  })
}

db.queue('payments', { attempts: 100, backoff: 50 }).work(pay, { concurrency: 8, ttl: '2s', onError: () => undefined })
