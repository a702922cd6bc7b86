// Resolves a name without using a thread: first from the hosts file, then from the name servers, with the search
// domains of resolv.conf. The system's resolver may have other sources too, so only positive answers from this module
// are used.
import dns, { type LookupAddress } from 'node:dns'
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'

const QUERY_TIMEOUT_MS = 1_000
const UNANSWERED: readonly string[] = [dns.TIMEOUT, dns.CANCELLED]

/** Resolves a host name to its addresses. Returns an empty list if the name is not found in time. */
export async function queryDirectly(name: string): Promise<LookupAddress[]> {
  const isName = (each: string): boolean => each.toLowerCase() === name.toLowerCase()
  const listed = linesOf('/etc/hosts').filter(([address, ...names]) => isIP(address!) !== 0 && names.some(isName))
  if (listed.length > 0) return listed.map(([address]) => withFamily(address!))
  const candidates = candidatesFor(name)
  // All name servers are asked at once, because any of them may be dead.
  const resolvers = dns.getServers().map((server) => {
    const resolver = new dns.promises.Resolver({ timeout: QUERY_TIMEOUT_MS, tries: 1 })
    resolver.setServers([server])
    return resolver
  })
  const found = await Promise.any(resolvers.map((resolver) => search(resolver, candidates))).catch(() => [])
  for (const resolver of resolvers) resolver.cancel()
  return found
}

/** Returns the addresses of the first candidate that exists. Rejects if the name server knows none. */
async function search(resolver: dns.promises.Resolver, candidates: readonly string[]): Promise<LookupAddress[]> {
  for (const candidate of candidates) {
    const answers = await Promise.allSettled([resolver.resolve4(candidate), resolver.resolve6(candidate)])
    const found = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    if (found.length > 0) return found.map(withFamily)
    // Stop without an answer. This candidate name may exist, and a later candidate could resolve to a different host.
    if (answers.some((answer) => answer.status === 'rejected' && UNANSWERED.includes(answer.reason.code))) break
  }
  throw new Error('the name was not found')
}

/** The full names that a name may stand for, in the order of resolv.conf(5). */
function candidatesFor(name: string): string[] {
  if (name.endsWith('.')) return [name]
  const lines = linesOf('/etc/resolv.conf')
  const domains = lines.findLast(([keyword]) => keyword === 'search' || keyword === 'domain')?.slice(1) ?? []
  const ndots = Number(
    lines
      .flat()
      .findLast((word) => word.startsWith('ndots:'))
      ?.slice('ndots:'.length) ?? 1,
  )
  const searched = domains.map((domain) => `${name}.${domain}`)
  return name.split('.').length > ndots ? [name, ...searched] : [...searched, name]
}

const withFamily = (address: string): LookupAddress => ({ address, family: isIP(address) })

/**
 * Returns the words of each line, without comments. The result is empty on a system that lacks the file, such as
 * Windows.
 */
function linesOf(file: string): string[][] {
  try {
    return readFileSync(file, 'utf8')
      .split('\n')
      .map((line) => line.replace(/#.*/, '').trim().split(/\s+/))
  } catch {
    return []
  }
}
