// Finds the address to advertise for a server that listens on all interfaces: the source address of its route to the
// other servers. Connecting a datagram socket yields that address without sending a packet.
import { createSocket } from 'node:dgram'
import { networkInterfaces } from 'node:os'
import { isEveryInterface, parseHostPort, textOfHostPort } from '@coppice/protocol'
import { sleep } from '../../process/time/sleep.ts'
import { addressesOf } from '../dns/lookup.ts'
import { StartupError } from '../../process/startup-error.ts'
import { monotonicMs } from '../../process/time/timers.ts'

const TIMEOUT_MS = 10_000
const PAUSE_MS = 500

/**
 * Returns the address that a server should advertise. That is `bound`, unless `bound` is a wildcard address. In that
 * case it is this host's source address on the route to one of `others`. If there is no such route, rejects with a
 * StartupError that suggests --advertise.
 */
export async function reachableAddress(bound: string, others: readonly string[]): Promise<string> {
  const at = parseHostPort(bound)
  // Return an address that is not host:port unchanged, because a transport without TCP has its own address format.
  if (at === undefined || !isEveryInterface(at.host)) return bound
  const { port } = at
  const hosts = others.flatMap((address) => parseHostPort(address) ?? [])
  if (hosts.length === 0) {
    const [own = '127.0.0.1', another] = ownAddresses()
    if (another === undefined) return textOfHostPort({ host: own, port })
    throw unknown(bound, `this host has several addresses (${own}, ${another}, …)`)
  }
  const deadline = monotonicMs() + TIMEOUT_MS
  for (;;) {
    for (const { host, port: theirs } of hosts) {
      const own = await addressTowards(host, theirs)
      if (own !== undefined) return textOfHostPort({ host: own, port })
    }
    // A host that has just booted may not have its network yet.
    if (monotonicMs() > deadline) throw unknown(bound, `there is no route to ${others.join(', ')}`)
    await sleep(PAUSE_MS)
  }
}

function unknown(bound: string, why: string): StartupError {
  const what = `the listen address ${bound} does not determine where others reach this server, and ${why}`
  return new StartupError(
    'ADDRESS_UNUSABLE',
    `${what}; give this host's address with --listen HOST of "coppice join", or --advertise HOST:PORT of "coppice server"`,
  )
}

/** The source address of the route to `host`, or undefined if there is no route. */
async function addressTowards(host: string, port: number): Promise<string | undefined> {
  // The caller reports a name that cannot be resolved as a missing route.
  const found = await addressesOf(host, 0).catch(() => [])
  for (const { address: theirs, family } of found.toSorted((a, b) => a.family - b.family)) {
    const own = await new Promise<string | undefined>((resolve) => {
      const socket = createSocket(family === 4 ? 'udp4' : 'udp6')
      const end = (address: string | undefined): void => {
        socket.removeAllListeners()
        // A late error no longer matters.
        socket.on('error', () => undefined)
        socket.close()
        resolve(address)
      }
      socket.once('error', () => end(undefined))
      socket.once('connect', () => end(socket.address().address))
      socket.connect(port === 0 ? 1 : port, theirs)
    })
    if (own !== undefined && !isEveryInterface(own)) return own
  }
  return undefined
}

/** The external addresses of this host. If it has IPv4 addresses, only those are returned. */
function ownAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  const outward = all.filter((each) => !each.internal && !each.address.startsWith('fe80'))
  const ipv4 = outward.filter((each) => each.family === 'IPv4')
  return (ipv4.length > 0 ? ipv4 : outward).map((each) => each.address)
}
