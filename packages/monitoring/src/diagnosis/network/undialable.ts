// Finds servers that run and can dial out, but that other hosts cannot dial.
import { parseHostPort, type Liveness } from '@coppice/protocol'
import { hostOfAddress, isLoopback } from '@coppice/protocol/internal/helpers'
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'

/** One finding for each host, from the config leader's view. */
export function undialableFindings(liveness: Liveness | undefined): Finding[] {
  const { undialable = [], places = {} } = liveness ?? {}
  const servers = undialable.map((id) => ({ id, address: places[id]!.address }))
  return [...new Set(servers.map(({ address }) => hostOfAddress(address)))].map((host) => {
    const here = servers.filter(({ address }) => hostOfAddress(address) === host)
    const ports = here.flatMap(({ address }) => parseHostPort(address)?.port.toString() ?? [])
    return {
      name: 'undialable',
      cause: `other hosts cannot dial ${listOf(here.map(({ id, address }) => `${id} at ${address}`))}`,
      effect:
        'Clients probably cannot reach that host either. Its replica is not chosen as the primary, and the host does not count towards the failure tolerance',
      next:
        `Open TCP port ${listOf(ports)} in its firewall. If it is behind NAT, or resolves its own name to a loopback address such as 127.0.1.1, ` +
        `start it with --bind 0.0.0.0. If ${host} is the wrong address, give the right one with --listen HOST of "coppice run"`,
    }
  })
}

/** Finds servers that advertise a host name, but listen on loopback. A host of its own works, but no other can join it. */
export function loopbackFindings({ servers }: InspectedCluster): Finding[] {
  const found = servers.flatMap(({ id, address, vitals }) => {
    const [name, bound] = [hostOfAddress(address), hostOfAddress(vitals?.boundAddress ?? '')]
    return isLoopback(bound) && !isLoopback(name) && /[a-z]/.test(name) ? { id, name, bound } : []
  })
  return [...new Map(found.map(({ name, bound }) => [name, bound]))].map(([name, bound]) => ({
    name: 'loopback',
    cause: `the servers at ${name} (${listOf(found.filter((each) => each.name === name).map(({ id }) => id))}) listen only on the loopback address ${bound}`,
    effect: 'Clients and servers on other hosts cannot connect to them, except through a forwarder on that host',
    next: `Start them with --bind 0.0.0.0, or correct the line of ${name} in /etc/hosts there`,
    isAdvice: true,
    isHint: true,
  }))
}
