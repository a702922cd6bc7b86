// A cluster's requirements for the certificates of users: their CAs, and whether a password needs a certificate too.
// Each server stores a copy in tls/client-trust.json. Like the additional names, copies merge in any order.
import { X509Certificate } from 'node:crypto'
import { dirname, join } from 'node:path'
import { certificatesIn, makeDirectory } from '@coppice/runtime'
import { readSecret, replaceSecret, StartupError, type ClientTrust } from '@coppice/runtime/server'
import { z } from 'zod'
import { currentNames, mergedNames, type Names } from './names.js'

/** The item that stands for `requiresCertificate`. Every other item is the certificate of a CA, as DER in base64. */
const REQUIRED = 'certificate required'

/**
 * Each item with the number of times that it has been added or removed. An item is current if that number is odd.
 * @internal
 */
export type TrustItems = Names

const itemSchema = z.string().refine((item) => item === REQUIRED || isCertificate(item))
export const trustItemsSchema = z.array(z.tuple([itemSchema, z.int().positive()]))
const fileSchema = z.object({
  items: trustItemsSchema,
  /** The items that this server's flags gave at its earlier starts. */
  fromFlags: z.array(itemSchema),
  /** Whether those flags have ever given a CA. */
  hasGivenCas: z.boolean().default(false),
})

/** @internal A part of the trust. */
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

function itemsOf({ cas = '', requiresCertificate }: TrustPart): string[] {
  return [
    ...certificatesIn(cas).map(({ raw }) => raw.toString('base64')),
    ...(requiresCertificate === true ? [REQUIRED] : []),
  ]
}

/** @internal */
export function currentTrust(items: TrustItems): ClientTrust {
  const current = currentNames(items)
  const cas = current.flatMap((item) => (item === REQUIRED ? [] : new X509Certificate(Buffer.from(item, 'base64'))))
  return { cas: cas.join(''), requiresCertificate: current.includes(REQUIRED) }
}

/** @internal */
export function changedTrust(items: TrustItems, add: TrustPart, remove: TrustPart = {}): TrustItems {
  return withItems(withItems(items, itemsOf(add), 1), itemsOf(remove), 0)
}

function withItems(items: TrustItems, some: readonly string[], parity: 0 | 1): TrustItems {
  const all = new Map(items)
  for (const item of some) if ((all.get(item) ?? 0) % 2 !== parity) all.set(item, (all.get(item) ?? 0) + 1)
  return mergedNames([...all])
}

const fileBelow = (dataDir: string): string => join(dataDir, 'tls', 'client-trust.json')

function readFile(dataDir: string): { items: TrustItems; fromFlags: readonly string[]; hasGivenCas: boolean } {
  const text = readSecret(fileBelow(dataDir))
  try {
    return fileSchema.parse(text === undefined ? { items: [], fromFlags: [] } : JSON.parse(text))
  } catch {
    throw new StartupError(
      'CREDENTIALS_UNUSABLE',
      `${fileBelow(dataDir)} is damaged: delete it, and the server copies it from the config servers at its start`,
    )
  }
}

/** Writes only changes, because a restart must work on a full disk. */
function update(
  dataDir: string,
  change: (file: ReturnType<typeof readFile>) => ReturnType<typeof readFile>,
): TrustItems {
  const before = readFile(dataDir)
  const after = change(before)
  if (JSON.stringify(after) !== JSON.stringify(before)) {
    makeDirectory(dirname(fileBelow(dataDir)))
    replaceSecret(fileBelow(dataDir), `${JSON.stringify(after)}\n`)
  }
  return after.items
}

/** @internal */
export function readClientTrust(dataDir: string): TrustItems {
  return readFile(dataDir).items
}

/** Whether a CA that this server's flag gave at an earlier start is still trusted. */
export function trustsCaOfFlag(dataDir: string): boolean {
  const { items, fromFlags } = readFile(dataDir)
  return currentNames(items).some((item) => item !== REQUIRED && fromFlags.includes(item))
}

/** @internal Merges `items` into a server's copy, and returns the result. */
export function storeClientTrust(dataDir: string, items: TrustItems): TrustItems {
  return update(dataDir, (file) => ({ ...file, items: mergedNames(file.items, items) }))
}

/**
 * Applies to a server's copy what has changed in its flags since its last start, and returns the result. A missing flag
 * changes nothing, and neither does an unchanged one, so a host with an old file never undoes a removal.
 * @internal
 */
export function followFlags(dataDir: string, flags: TrustPart): TrustItems {
  return update(dataDir, ({ items, fromFlags, hasGivenCas }) => {
    const isGiven = (item: string): boolean => (item === REQUIRED ? flags.requiresCertificate : flags.cas) !== undefined
    const given = itemsOf(flags)
    const added = given.filter((item) => !fromFlags.includes(item))
    const removed = fromFlags.filter((item) => isGiven(item) && !given.includes(item))
    // The first file of a host may be older than the cluster's copy. A later change of it is the operator's decision.
    const isDecision = (item: string): boolean => item === REQUIRED || hasGivenCas
    const known = mergedNames(
      items,
      added.map((item) => [item, 1]),
    )
    return {
      items: withItems(withItems(known, added.filter(isDecision), 1), removed, 0),
      fromFlags: [...fromFlags.filter((item) => !removed.includes(item)), ...added],
      hasGivenCas: hasGivenCas || given.some((item) => item !== REQUIRED),
    }
  })
}
