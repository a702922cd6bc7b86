// Findings about a cluster's certificates: those that expire soon because they were not renewed, and the progress of a
// CA rotation.
import type { Finding } from '../finding.ts'

/** The certificate that a server presents. */
interface SeenCertificate {
  readonly id: string
  readonly endsMs: number
  /** The fingerprints of the CAs in its chain. */
  readonly cas: readonly string[]
}

const NAME = 'certificate'
/**
 * A certificate that expires within this time is reported. Servers should have renewed it 10 days before its expiry.
 */
const SOON_MS = 7 * 86_400_000

export function certificateFindings(seen: readonly SeenCertificate[], nowMs: number): Finding[] {
  return [...endingSoon(seen, nowMs), ...replacementOf(seen)]
}

export function endingSoon(seen: readonly SeenCertificate[], nowMs: number): Finding[] {
  return seen
    .filter(({ endsMs }) => endsMs < nowMs + SOON_MS)
    .map(({ id, endsMs }) => ({
      name: NAME,
      cause: `the certificate of ${id} expires on ${new Date(endsMs).toISOString().slice(0, 10)} and has not been renewed`,
      effect: 'After that, clients and other servers refuse it',
      next: `The log of ${id} says why. If "coppice server" was started with --cert and --key, replace those files: it reloads them immediately`,
    }))
}

/**
 * Reports the progress of a CA rotation. Between the two steps of a rotation, servers present two CAs, the old one
 * first.
 */
export function replacementOf(seen: readonly SeenCertificate[]): Finding[] {
  const between = seen.find(({ cas }) => cas.length > 1)
  if (between === undefined) return []
  const [old, newest] = between.cas
  const before = seen.filter(({ cas }) => cas.join() === old)
  const after = seen.filter(({ cas }) => cas.join() === newest)
  const done = (some: readonly SeenCertificate[]): string => `${some.length} of ${seen.length} servers`
  const finding = (cause: string, next: string): Finding[] => [{ name: NAME, cause, effect: '', next, isAdvice: true }]
  if (before.length > 0)
    return finding(
      `the CA is being replaced: ${done(before)} still have only the old one (${namesOf(before)})`,
      'Continue on the host of a config server: coppice certs rotate-ca --data DIR',
    )
  if (after.length > 0)
    return finding(
      `the old CA is being dropped: ${done(after)} are done`,
      'Continue on the host of a config server: coppice certs rotate-ca --drop-old --data DIR',
    )
  return finding(
    'the CA is being replaced: all servers have the new one',
    'When "coppice certs" lists no client of the old CA, run on the host of a config server: coppice certs rotate-ca --drop-old --data DIR',
  )
}

function namesOf(servers: readonly SeenCertificate[]): string {
  return servers.map(({ id }) => id).join(', ')
}
