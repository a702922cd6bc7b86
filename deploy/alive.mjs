// For the health check of a container: ends with 0 when its replica lives, whatever state its disk or
// its cluster is in.
//
//   node alive.mjs [HOST:PORT]          (default: the replica of the host in COPPICE_DATA)
import { existsSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'

/** The host's file records the address that --listen has given to the replica. */
function replicaAddress() {
  const file = join(process.env.COPPICE_DATA ?? '/var/lib/coppice', 'machine.json')
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).replica.address : `${hostname()}:7111`
}

const [address = replicaAddress()] = process.argv.slice(2)
// Only whether it answers counts, and to whoever asks; so nobody's certificate is looked at.
process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'
process.removeAllListeners('warning')

const signal = AbortSignal.timeout(4_000)
const problems = []
// Try TLS first, because a secured server logs connections without TLS.
for (const scheme of ['https', 'http']) {
  try {
    const answer = await fetch(`${scheme}://${address}/livez`, { signal })
    if (answer.ok) process.exit()
    problems.push(`${address} answers with status ${answer.status}`)
  } catch (error) {
    problems.push(error.cause?.message ?? error.message)
  }
}
process.stderr.write(`${problems.join('; ')}\n`)
process.exitCode = 1
