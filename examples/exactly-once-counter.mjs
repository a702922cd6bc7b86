// Exactly-once writes while the primary is killed repeatedly: four clients count to 400 together, and no increment is
// lost or repeated. A client that misses a reply does not have to guess, because the call is retried until its outcome
// is known.
//
//   coppice dev
//   node examples/exactly-once-counter.mjs
import { run } from 'coppice/cli'
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const CLIENTS = 4
const EACH = 100
const KEY = 'counter'

const first = await connect(url)
await first.kv.put(KEY, '0')

let counted = 0
let kills = 0
async function count() {
  const db = await connect(url, { timeout: '60s' })
  for (let i = 0; i < EACH; i++) {
    // If a server dies, the client retries with the same requestId, so the write is applied once. If another client
    // wrote first, the update starts again.
    await db.kv.update(KEY, (n) => String(Number(n) + 1))
    counted++
  }
  await db.close()
}

/** Kills the primary with SIGKILL after each fifth of the work. */
async function kill() {
  for (const share of [0.2, 0.4, 0.6]) {
    while (counted < CLIENTS * EACH * share) await new Promise((resolve) => setTimeout(resolve, 10))
    // A write completes only when the group has a primary again.
    await first.kv.put('kills', String(kills), { timeout: '60s' })
    if ((await run(['node', 'coppice', 'chaos', 'kill', 'primary'])) === 0) kills++
  }
}

await Promise.all([kill(), ...Array.from({ length: CLIENTS }, count)])
const total = Number(await first.kv.get(KEY, { timeout: '60s' }))
console.log(`${counted} increments, ${kills} primaries killed: the counter says ${total}`)
await first.close()
process.exitCode = total === counted ? 0 : 1
