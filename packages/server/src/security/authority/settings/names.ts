// The additional names in every server certificate of a cluster, such as that of a load balancer. Each server stores a
// copy in tls/names.json. Copies merge in any order, so a change needs no leader and no quorum.
import { isIP } from 'node:net'
import * as z from 'zod'
import { readCopy, updateCopy } from './stored-copy.ts'

/** The limits for the current names together. A certificate must fit into the request for its renewal. */
const MAX_CHARS = 4_000
const MAX_ENTRIES = 300
/** The limit for the current and the removed names as JSON, which must fit into one request. */
const MAX_JSON_CHARS = 90_000
const DNS_NAME = /^(?=.{1,253}$)(\*\.(?=.+\.))?([\w-]{1,63}\.)*(?!\d+$)[\w-]{1,63}$/

/** Each name with the number of times that it has been added or removed. A name is current if that number is odd. */
export type Names = readonly (readonly [name: string, changes: number])[]

export const namesSchema = z.array(z.tuple([z.string().refine((name) => canonical(name) === name), z.int().positive()]))

function canonical(text: string): string | undefined {
  if (isIP(text) === 6) return text.includes('%') ? undefined : new URL(`http://[${text}]`).hostname.slice(1, -1)
  const name = text.toLowerCase().replace(/\.$/, '')
  return isIP(name) === 4 || DNS_NAME.test(name) ? name : undefined
}

export function currentNames(names: Names): string[] {
  return names.flatMap(([name, changes]) => (changes % 2 === 1 ? [name] : []))
}

/** Throws a RangeError for an invalid name, or if there would be too many. */
export function changedNames(names: Names, add: readonly string[], remove: readonly string[] = []): Names {
  const all = new Map(names)
  const set = (text: string, parity: number): void => {
    const name = canonical(text)
    if (name === undefined)
      throw new RangeError(
        `${JSON.stringify(text)} is not a host name or an IP address; give it without a scheme or a port`,
      )
    const changes = all.get(name) ?? 0
    if (changes % 2 !== parity) all.set(name, changes + 1)
    else if (changes === 0) throw new RangeError(`${name} is not one of the additional names`)
  }
  for (const text of add) set(text, 1)
  for (const text of remove) set(text, 0)
  const changed = mergedNames([...all])
  if (add.length === 0) return changed
  if (JSON.stringify(changed).length > MAX_JSON_CHARS)
    throw new RangeError(`the cluster has had ${changed.length - 1} different names, and cannot record more`)
  const current = currentNames(changed)
  if (current.join().length > MAX_CHARS || current.length > MAX_ENTRIES)
    throw new RangeError(
      `the names exceed ${MAX_CHARS} characters or ${MAX_ENTRIES} entries; use a wildcard such as *.example.com`,
    )
  return changed
}

export function mergedNames(...copies: readonly Names[]): Names {
  const all = new Map<string, number>()
  for (const [name, changes] of copies.flat()) all.set(name, Math.max(changes, all.get(name) ?? 0))
  return [...all].sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Returns the hosts for a certificate that would otherwise have `hosts`. The first is the server's own, and stays. */
export function withNames(hosts: readonly string[], names: Names): string[] {
  const known = new Map(names)
  const own = hosts.filter((host, i) => i === 0 || !known.has(canonical(host) ?? host))
  return [...own, ...currentNames(names).filter((name) => name !== canonical(own[0] ?? ''))]
}

/** Whether a certificate with these hosts has all current names, and no removed one. */
export function followsNames(hosts: readonly string[], names: Names): boolean {
  const textOf = (some: readonly string[]): string =>
    some
      .map((host) => canonical(host) ?? host)
      .sort()
      .join()
  return textOf(withNames(hosts, names)) === textOf(hosts)
}

const FILE = 'names.json'

export function readNames(dataDir: string): Names {
  return readCopy(dataDir, FILE, namesSchema) ?? []
}

/** Merges `names` into a server's copy, and returns the result. */
export function storeNames(dataDir: string, names: Names): Names {
  const before = readNames(dataDir)
  const merged = mergedNames(before, names)
  updateCopy(dataDir, FILE, before, merged)
  return merged
}
