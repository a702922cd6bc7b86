// Findings about servers that do not enforce authentication. That is fine on loopback, but on a reachable address
// anyone can use the cluster.
import { parseHostPort } from '@coppice/protocol'
import type { Finding } from '../finding.ts'
import { commandOf } from '../remedies.ts'

type FindingText = Pick<Finding, 'cause' | 'effect' | 'next'>

/** A server, as `coppice status` sees it. */
export interface SeenAuthMode {
  readonly id: string
  readonly address: string
  readonly authMode: 'disabled' | 'permissive' | 'strict' | null
  readonly lacking: number
}

/** Whether other hosts can reach an address. */
export function isReachable(address: string): boolean {
  const host = parseHostPort(address)?.host ?? ''
  return host !== '' && host !== 'localhost' && host !== '::1' && !host.startsWith('127.')
}

/** Reports the servers that admit unauthenticated clients, with the remedy. */
export function authModeFindings(servers: readonly SeenAuthMode[], options = ''): Finding[] {
  const open = servers.filter(({ authMode, address }) => authMode === 'disabled' && isReachable(address))
  const both = servers.filter(({ authMode }) => authMode === 'permissive')
  const found = [
    ...(open.length === 0
      ? []
      : [
          openTo(
            open.map(({ address }) => address),
            options,
          ),
        ]),
    ...halfClosed(both, options),
  ]
  return found.map((each) => ({ name: 'door', ...each, isAdvice: true }))
}

export function openTo(addresses: readonly string[], options = ''): FindingText {
  return {
    cause: `the cluster is not secured: it is open to anyone who can reach ${addresses.join(', ')}`,
    effect: 'Anyone can read and write all data, and reconfigure the cluster',
    next: `Secure it: ${commandOf({ options }, 'secure')}`,
  }
}

function halfClosed(servers: readonly SeenAuthMode[], options: string): FindingText[] {
  if (servers.length === 0) return []
  const lacking = servers.filter((server) => server.lacking > 0)
  const cause = 'the cluster supports TLS, but still accepts clients without TLS or a token'
  const close = commandOf({ options }, 'secure --enforce')
  if (lacking.length === 0)
    return [{ cause, effect: 'All connected clients already use TLS and a token', next: `Require both: ${close}` }]
  const where = lacking.map(({ id, lacking: count }) => `${count} at ${id}`).join(', ')
  const effect = `Connections without TLS or a token: ${where}`
  return [{ cause, effect, next: `When those clients use a URL with ca= and a token, run: ${close}` }]
}
