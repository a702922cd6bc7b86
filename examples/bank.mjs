// Grove's bank: each account is a key with a lock. Tellers move money while an auditor adds up the balances, and one
// teller is killed in the middle of a transfer. The total never changes.
//
//   coppice dev
//   node examples/bank.mjs
import { fork } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const ACCOUNTS = Array.from({ length: 10 }, (_, i) => `example-bank/${i}`)
const db = await connect(url, { timeout: '60s' })

/** Moves `amount`, or else all that the source account has. */
function transfer(from, to, amount, { ttl = '15s', afterDebit } = {}) {
  // `withLocks` takes the two locks in sorted order, so transfers in opposite directions cannot deadlock.
  return db.withLocks([from, to], { ttl }, async (held) => {
    // The store rejects the writes of `held.kv` once either lock has expired.
    const balances = held.kv.json()
    const [source, target] = await balances.getMany([from, to])
    const moved = Math.min(amount, source)
    // The debit and the credit are one transaction, so a crash between them leaves both balances as they were.
    const debit = balances.txn().put(from, source - moved)
    afterDebit?.()
    await debit.put(to, target + moved).commit()
  })
}

/** Adds up the balances under all locks, so that no transfer runs meanwhile. */
function audit(when) {
  return db.withLocks(ACCOUNTS, async (held) => {
    let total = 0
    for (const account of ACCOUNTS) total += await held.kv.json().get(account)
    console.log(`total ${when}: ${total}`)
  })
}

async function teller(transfers) {
  for (let i = 0; i < transfers; i++) {
    const from = randomInt(10)
    await transfer(ACCOUNTS[from], ACCOUNTS[(from + randomInt(1, 10)) % 10], randomInt(1, 50))
  }
}

if (process.argv[2] === 'crash') {
  await transfer(ACCOUNTS[0], ACCOUNTS[1], 50, { ttl: '3s', afterDebit: () => process.kill(process.pid, 'SIGKILL') })
}

// The accounts of an earlier run keep their balances.
for (const account of ACCOUNTS) await db.kv.json().put(account, 100, { ifAbsent: true })
await audit('at the start')
await Promise.all([teller(60), teller(60), teller(10).then(() => audit('during the transfers'))])

const [, signal] = await once(fork(import.meta.filename, ['crash']), 'exit')
console.log(`a teller with two locks was killed by ${signal}`)
// The audit waits until those locks have expired.
await audit('after the crash')
await db.close()
