// The steps of one run with a store that is far larger than memory. It uses the native client, which leaves more of the
// CPU to the servers, and compares every value after each event.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { figureOf } from '../base/usage.ts'
import { allGone } from '../harness/kit.ts'
import { connect } from '../harness/sdk.ts'
import { keyOf, secondsOf } from './measure.mjs'

const CALLERS = 256
/** The cost of a put is measured with this much data, and with all of it, by overwriting this much. */
const SAMPLE_BYTES = 2 ** 30
const MEMORY_EVERY_MS = 250

/** Yields the name and the figure of each row. */
export async function* measureCapacity(system, { keys, bytes, dir }) {
  const open = () => connect(system.url(), { timeout: '20m' })
  const valueOf = (n, round) => ''.padEnd(bytes, `{"key":${n},"round":${round}},`)
  const rounds = new Uint8Array(keys)
  let db = await open()
  const write = (count, numberOf) => {
    let next = 0
    const caller = async () => {
      for (let n; next < count;) await db.kv.put(keyOf((n = numberOf(next++))), valueOf(n, ++rounds[n]))
    }
    return secondsOf(() => Promise.all(Array.from({ length: CALLERS }, caller)))
  }
  const compare = async () => {
    let count = 0
    for await (const { key, value } of db.kv.range({ prefix: '/registry/', from: 'primary' })) {
      const n = Number(/\d+$/.exec(key)[0])
      if (value !== valueOf(n, rounds[n])) throw new Error(`${key} has the wrong value`)
      count++
    }
    if (count !== keys) throw new Error(`${count} of ${keys} keys exist`)
  }
  const figures = (file, field) => system.memberPids().map((pid) => figureOf(pid, file, field))
  const written = () => figures('io', 'write_bytes').reduce((sum, n) => sum + n) / system.addresses.length
  let peakKib = 0
  const timer = setInterval(() => (peakKib = Math.max(peakKib, ...figures('status', 'RssAnon'))), MEMORY_EVERY_MS)
  const peak = (when) => [`most private memory of a member ${when}, MiB`, peakKib / 1024]
  try {
    const sample = Math.min(keys, Math.ceil(SAMPLE_BYTES / bytes))
    for (const [from, to] of [
      [0, sample],
      [sample, keys],
    ]) {
      const size = `${Math.round((to * bytes) / 2 ** 20)} MiB`
      yield [`load up to ${size}, s`, await write(to - from, (i) => from + i)]
      const before = written()
      yield [`a put at ${size}, µs`, (1e6 * (await write(sample, (i) => (i * 7_919) % to))) / sample]
      yield [`bytes written for each byte at ${size}`, (written() - before) / (sample * bytes)]
    }
    yield peak('while writing')
    const leader = await system.leader()
    const [failover, replacement] = await Promise.all([
      secondsOf(() => allGone([system.memberPids()[leader]]).then(() => db.kv.put('after', 'the failover'))),
      secondsOf(() => system.wipe(leader)),
    ])
    yield ['the primary is wiped: until the next write, s', failover]
    yield ['the primary is wiped: until it is back, s', replacement]
    yield peak('until then')
    await system.lead(leader)
    yield ['a scan of the new member, s', await secondsOf(compare)]
    await system.historyCopied()
    const file = join(dir, 'backup')
    yield ['a backup, s', await secondsOf(() => system.backup(file))]
    await db.close()
    yield ['its restore, until there are three members, s', await secondsOf(() => system.restore(file))]
    rmSync(file)
    db = await open()
    yield ['a scan of the restored store, s', await secondsOf(compare)]
    yield peak('in all')
  } finally {
    clearInterval(timer)
    await db.close()
  }
}
