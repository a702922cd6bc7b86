// A cluster's requirements for the certificates of users: their CAs, and whether a password needs a certificate too.
// Each server stores a copy in tls/client-trust.json. Like the additional names, copies merge in any order.
import { X509Certificate } from 'node:crypto'
import type { TrustSource } from '@coppice/protocol/internal/helpers'
import { certificatesIn, fingerprintOf } from '@coppice/runtime'
import type { ClientTrust } from '@coppice/runtime/server'
import * as z from 'zod'
import { currentNames, mergedNames, type Names } from './names.ts'
import { readCopy, updateCopy } from './stored-copy.ts'

/** The subject that stands for `requiresCertificate`. Every other subject is the certificate of a CA, as DER in base64. */
const REQUIRED = 'certificate required'

// A subject is in force while a source names it, unless REMOVED does. Besides these three, the flags of each replica
// are a source, under the replica's id.
const ADDED = '(added)'
const REMOVED = '(removed)'
const RESTORED = '(restored)'

/**
 * Items of the form SOURCE:SUBJECT, each with the number of times that it has been added or removed. An item is current if
 * that number is odd.
 */
export type TrustItems = Names

const itemOf = (source: string, subject: string): string => `${source}:${subject}`
const sourceOf = (item: string): string => item.slice(0, item.lastIndexOf(':'))
const subjectOf = (item: string): string => item.slice(item.lastIndexOf(':') + 1)

const itemSchema = z.string().refine((item) => subjectOf(item) === REQUIRED || isCertificate(subjectOf(item)))
export const trustItemsSchema = z.array(z.tuple([itemSchema, z.int().positive()]))
const fileSchema = z.object({ items: trustItemsSchema })

/** A part of the trust. */
export interface TrustPart {
  readonly cas?: string | undefined
  readonly requiresCertificate?: boolean | undefined
}

function isCertificate(item: string): boolean {
  try {
    return new X509Certificate(Buffer.from(item, 'base64')).raw.toString('base64') === item
  } catch {
    return false
  }
}

function subjectsOf({ cas = '', requiresCertificate }: TrustPart): string[] {
  return [
    ...certificatesIn(cas).map(({ raw }) => raw.toString('base64')),
    ...(requiresCertificate === true ? [REQUIRED] : []),
  ]
}

function inForce(items: TrustItems): string[] {
  const current = new Set(currentNames(items))
  return [...new Set([...current].map(subjectOf))].filter((subject) => !current.has(itemOf(REMOVED, subject))).sort()
}

export function currentTrust(items: TrustItems): ClientTrust {
  const subjects = inForce(items)
  const cas = subjects.flatMap((each) => (each === REQUIRED ? [] : new X509Certificate(Buffer.from(each, 'base64'))))
  return { cas: cas.join(''), requiresCertificate: subjects.includes(REQUIRED) }
}

/** The CAs that the flags of this replica named at its last start, as PEM. */
export function casNamedBy(items: TrustItems, id: string): string {
  return currentTrust(items.filter(([item]) => sourceOf(item) === id)).cas
}

/** Says for each part of the trust whether a command has added it, and the flags of which replicas name it. */
export function trustSources(items: TrustItems): TrustSource[] {
  const current = currentNames(items)
  return inForce(items).map((subject) => {
    const sources = current.filter((item) => subjectOf(item) === subject).map(sourceOf)
    const ca = subject === REQUIRED ? null : new X509Certificate(Buffer.from(subject, 'base64'))
    return {
      ca: ca && { subject: (ca.subject ?? '').replaceAll('\n', ', '), fingerprint: fingerprintOf(ca) },
      isAdded: sources.includes(ADDED),
      replicas: sources.filter((source) => source !== ADDED && source !== RESTORED),
    }
  })
}

/** Applies an operator's command, which takes precedence over the flags. */
export function changedTrust(items: TrustItems, add: TrustPart, remove: TrustPart = {}): TrustItems {
  const [added, removed] = [subjectsOf(add), subjectsOf(remove)]
  const withAdded = withItems(withItems(items, namedBy(ADDED, added), 1), namedBy(REMOVED, added), 0)
  return withItems(withItems(withAdded, namedBy(REMOVED, removed), 1), namedBy(ADDED, removed), 0)
}

/** Returns the items of a cluster that is restored from a backup with this trust. */
export function restoredTrust(trust: TrustPart): TrustItems {
  return withItems([], namedBy(RESTORED, subjectsOf(trust)), 1)
}

/** Makes a replica's own items equal to its flags. `withdrawn` has the subjects that the flags no longer name. */
export function followFlags(
  items: TrustItems,
  id: string,
  flags: TrustPart,
): { items: TrustItems; withdrawn: string[] } {
  const own = items.filter(([item]) => sourceOf(item) === id)
  const [before, given] = [currentNames(own).map(subjectOf), subjectsOf(flags)]
  const withdrawn = before.filter((subject) => !given.includes(subject))
  // The first file of a host may be older than a removal. A later change of it is the operator's decision.
  const hasGivenCas = own.some(([item]) => subjectOf(item) !== REQUIRED)
  const decided = given.filter((subject) => !before.includes(subject) && (subject === REQUIRED || hasGivenCas))
  const ended = [...namedBy(id, withdrawn), ...namedBy(RESTORED, withdrawn), ...namedBy(REMOVED, decided)]
  return { items: withItems(withItems(items, namedBy(id, given), 1), ended, 0), withdrawn }
}

/** Withdraws the subjects for all replicas other than `present`, because nobody can change the flags of those. */
export function withdrawForFormer(
  items: TrustItems,
  subjects: readonly string[],
  present: readonly string[],
): TrustItems {
  const kept = [ADDED, REMOVED, ...present]
  const former = currentNames(items).filter(
    (item) => subjects.includes(subjectOf(item)) && !kept.includes(sourceOf(item)),
  )
  return withItems(items, former, 0)
}

/** Returns a warning for each way in which the cluster's trust contradicts a replica's flags. */
export function flagWarnings(items: TrustItems, flags: TrustPart, withdrawn: readonly string[]): string[] {
  const subjects = inForce(items)
  const staying = withdrawn.filter((subject) => subjects.includes(subject))
  const sources = new Set(
    currentNames(items)
      .filter((item) => staying.includes(subjectOf(item)))
      .map(sourceOf),
  )
  const names = [...sources].map((source) => (source === ADDED ? '"coppice certs client-ca"' : source))
  const part = 'a part of --etcd-client-ca or --etcd-client-cert-auth'
  const warnings: string[] = []
  if (subjectsOf(flags).some((subject) => !subjects.includes(subject)))
    warnings.push(`${part} is ignored, because it has been removed from the cluster: see "coppice certs client-ca"`)
  if (names.length > 0)
    warnings.push(`${part} is no longer set here, but stays in force while it is set by ${names.join(', ')}`)
  return warnings
}

function namedBy(source: string, subjects: readonly string[]): string[] {
  return subjects.map((subject) => itemOf(source, subject))
}

function withItems(items: TrustItems, some: readonly string[], parity: 0 | 1): TrustItems {
  const all = new Map(items)
  for (const item of some) if ((all.get(item) ?? 0) % 2 !== parity) all.set(item, (all.get(item) ?? 0) + 1)
  return mergedNames([...all])
}

const FILE = 'client-trust.json'

export function readClientTrust(dataDir: string): TrustItems {
  return readCopy(dataDir, FILE, fileSchema)?.items ?? []
}

/** Merges `items` into a server's copy. */
export function storeClientTrust(dataDir: string, items: TrustItems): void {
  const before = readClientTrust(dataDir)
  updateCopy(dataDir, FILE, { items: before }, { items: mergedNames(before, items) })
}
