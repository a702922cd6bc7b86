// The keys of a namespace in the store. Both versions of Keyv use NAMESPACE:KEY, so entries survive an upgrade of Keyv.
// `%` and `:` are escaped in NAMESPACE, so no key of one namespace is a key of another.

export interface Layout {
  /** The prefix of the namespace's stored keys. Without a namespace, the keys that have no colon lack it. */
  readonly prefix: string
  /** The prefix that earlier releases of the adapter used, if that is another one. */
  readonly formerPrefix?: string | undefined
  /** The stored key for a key that Keyv passes in. */
  stored(key: string): string
  /** The other keys under which earlier releases may have stored the entry, newest first. */
  former(key: string): readonly string[]
  /** The inverse of `stored`, and of `former` for the keys with `formerPrefix`. */
  listed(stored: string): string
}

/** No escaped namespace is `%`, or begins with `%=`. */
export const NO_NAMESPACE = '%:'
export const MARKERS = '%='
/** Follows the prefix if the adapter, and not Keyv 5, has added that. */
const ADDED = '\0'
const NONE: readonly string[] = []

/** The prefix of the namespace to which a stored key belongs. */
export function prefixOf(stored: string): string {
  return stored.slice(0, stored.indexOf(':') + 1) || NO_NAMESPACE
}

/** A key with a colon needs a prefix, because it would look like a key of a namespace. Earlier releases added none. */
const WITHOUT_NAMESPACE: Layout = {
  prefix: NO_NAMESPACE,
  stored: (key) => (String(key).includes(':') ? `${NO_NAMESPACE}${key}` : key),
  former: (key) => (String(key).includes(':') ? asItIs(key) : NONE),
  listed: (stored) => (stored.startsWith(NO_NAMESPACE) ? stored.slice(NO_NAMESPACE.length) : stored),
}

/** Keyv 6 leaves the namespace to its adapter. */
export function keyv6Layout(namespace: string | undefined): Layout {
  if (!namespace) return WITHOUT_NAMESPACE
  const prefix = `${namespace.replace(/[%:]/g, encodeURIComponent)}:`
  return {
    prefix,
    stored: (key) => `${prefix}${key}`,
    former: () => NONE,
    listed: (stored) => stored.slice(prefix.length),
  }
}

/**
 * Keyv 5 adds the namespace to keys itself, unless `useKeyPrefix` is false. In that case the adapter adds it. Earlier
 * releases did not escape the namespace, and the first ones did not add it.
 */
export function keyv5Layout(namespace: string | undefined): Layout {
  if (!namespace) return WITHOUT_NAMESPACE
  const { prefix } = keyv6Layout(namespace)
  const ofKeyv = `${namespace}:`
  const formerPrefix = ofKeyv === prefix ? undefined : ofKeyv
  const hasNamespace = (key: string) => String(key).startsWith(ofKeyv)
  const restOf = (key: string) => (hasNamespace(key) ? key.slice(ofKeyv.length) : `${ADDED}${key}`)
  return {
    prefix,
    formerPrefix,
    stored: (key) => (formerPrefix === undefined && hasNamespace(key) ? key : `${prefix}${restOf(key)}`),
    former(key) {
      const bare = hasNamespace(key) || String(key).includes(`:${ADDED}`) ? NONE : asItIs(key)
      return formerPrefix === undefined ? bare : [`${formerPrefix}${restOf(key)}`, ...bare]
    },
    listed: (stored) => {
      const rest = stored.slice((stored.startsWith(prefix) ? prefix : ofKeyv).length)
      return rest.startsWith(ADDED) ? rest.slice(ADDED.length) : `${ofKeyv}${rest}`
    },
  }
}

function asItIs(key: string): readonly string[] {
  const text = String(key)
  return text.startsWith(NO_NAMESPACE) || text.startsWith(MARKERS) ? NONE : [text]
}
