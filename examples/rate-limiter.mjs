// Allows each user five calls in ten seconds, across any number of servers, with one expiring counter per user.
//
//   coppice dev
//   node examples/rate-limiter.mjs
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const LIMIT = 5
const WINDOW = '10s'

/** Whether `user` may make one more call now. */
async function allow(db, user) {
  const key = `rate/${user}`
  // The first call of a window creates the key. The key expires with the window, and the next call starts a new one.
  const opened = await db.kv.put(key, '1', { ifVersion: 0, ttl: WINDOW })
  if (opened.ok) return true
  for (;;) {
    const entry = await db.kv.getEntry(key)
    if (entry === undefined) return allow(db, user)
    const used = Number(entry.value)
    if (used >= LIMIT) return false
    // A concurrent call changes the version, and this one then retries. Each write restarts the TTL, so the window
    // slides.
    const counted = await db.kv.put(key, String(used + 1), { ifVersion: entry.version, ttl: WINDOW })
    if (counted.ok) return true
  }
}

// Two web servers with separate connections get requests from the same user at the same time.
const servers = await Promise.all([connect(url), connect(url)])
await servers[0].kv.delete('rate/ada')
const answers = await Promise.all(Array.from({ length: 20 }, (_, i) => allow(servers[i % 2], 'ada')))
console.log(`20 calls at once: ${answers.filter(Boolean).length} allowed`)
console.log(`another user: ${(await allow(servers[0], 'grace')) ? 'allowed' : 'refused'}`)
await Promise.all(servers.map((db) => db.close()))
