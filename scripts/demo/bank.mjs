// The bank demo: money moves between accounts while a client and the primary are killed. The total must not change.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'coppice'

/** bank.mjs opens ten accounts with 1,000 each. */
const TOTAL = 10_000

export async function play(stage) {
  stage.step('Alice moves money between ten accounts, under a lock for each account')
  const alice = stage.client('alice', 'bank.mjs')
  await alice.printed(/ [1-9]\d* transfers/)

  stage.step('Bob is killed in the middle of a transfer: after the debit, and before the credit')
  await stage.client('bob', 'bank.mjs', '--clients', '1', '--crash-at', 'after debit').ended
  stage.step("Bob's locks expire after 3 s, and their next holder settles his transfer")
  await sleep(4_000)

  await stage.killPrimary()
  await sleep(2_000)

  stage.step('Stopping Alice, and adding up all accounts')
  alice.child.kill('SIGTERM')
  const wasAlwaysRight = (await alice.ended) === 0
  const db = await connect(`coppice://${stage.config}`, { timeout: '60s' })
  const { accounts, total } = await db
    .bank()
    .audit()
    .finally(() => db.close())
  return { isRight: wasAlwaysRight && total === TOTAL, summary: `${accounts} accounts hold ${total} of ${TOTAL}` }
}
