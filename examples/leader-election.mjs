// Leader election: one of several processes leads, and another takes over when it dies. If the old leader came back,
// its writes would be rejected.
//
//   coppice dev
//   node examples/leader-election.mjs
import { fork } from 'node:child_process'
import { EventEmitter, on, once } from 'node:events'
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const NAME = 'nightly-report'

if (process.argv[2] === 'candidate') await candidate(process.argv[3])
else await main()

async function main() {
  const news = new EventEmitter()
  for (const name of ['one', 'two', 'three']) {
    const child = fork(import.meta.filename, ['candidate', name])
    child.on('message', ({ token }) => news.emit('leader', { name, token, child }))
  }
  const db = await connect(url, { timeout: '60s' })
  const led = []
  for await (const [{ name, token, child }] of on(news, 'leader')) {
    led.push({ name, token })
    const known = await db.leader(NAME)
    console.log(`leader ${led.length}: the store names it too: ${known?.value === name}`)
    // After SIGKILL the leader cannot resign. The next candidate takes over once the TTL has expired.
    child.kill('SIGKILL')
    await once(child, 'exit')
    if (led.length === 3) break
  }
  console.log('three different leaders:', new Set(led.map(({ name }) => name)).size === 3)
  console.log('their tokens grow:', led[0].token < led[1].token && led[1].token < led[2].token)
  await db.close()
}

async function candidate(name) {
  const db = await connect(url, { timeout: '60s' })
  // Waits until this process is the leader. Observers of the election see the value.
  const lead = await db.elect(NAME, { ttl: '3s', value: name, wait: Infinity })
  await lead.kv.put('report/by', name) // rejected once another process leads
  process.send({ token: lead.token })
  await once(lead.signal, 'abort') // a real leader would work until this fires
  await lead.resign()
  await db.close()
}
