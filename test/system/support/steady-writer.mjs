// Writes one new key after the other, and prints the number of each that was acknowledged. When stdin ends, it reads
// them all back. Any failed call or missing key ends it with an error.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const PACE_MS = 50

const db = await connect(process.env.COPPICE_URL, { token: process.env.COPPICE_TOKEN, timeout: '2m' })
let isStopping = false
process.stdin.on('end', () => (isStopping = true)).resume()
const keys = []
for (;;) {
  const key = `steady/${keys.length}`
  await db.kv.put(key, key)
  process.stdout.write(`${keys.push(key)}\n`)
  if (isStopping) break
  await sleep(PACE_MS)
}
const values = await db.kv.getMany(keys)
const missing = keys.filter((key, i) => values[i] !== key)
await db.close()
if (missing.length > 0) throw new Error(`acknowledged writes are missing: ${missing.join(' ')}`)
