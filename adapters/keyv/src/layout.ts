// The keys of a namespace in the store. Both versions of Keyv use NAMESPACE:KEY, so entries survive an upgrade of Keyv.

export interface Layout {
  /** The prefix of all stored keys of the namespace. */
  readonly prefix: string
  /** The stored key for a key that Keyv passes in. */
  stored(key: string): string
  /** The key under which earlier releases of the adapter stored the entry, if that is another one. */
  former(key: string): string | undefined
  /** The inverse of `stored`. */
  listed(stored: string): string
}

/** The separator after a namespace that the adapter has added. It differs from the separator that Keyv 5 uses. */
const ADDED = ':\0'

/**
 * Keyv 5 adds the namespace to keys itself, unless `useKeyPrefix` is false. In that case the adapter adds it. Earlier
 * releases of the adapter did not, so they mixed the keys of different namespaces.
 */
export function keyv5Layout(namespace: string | undefined): Layout {
  const prefix = namespace ? `${namespace}:` : ''
  const added = `${namespace}${ADDED}`
  const hasNamespace = (key: string) => String(key).startsWith(prefix)
  return {
    prefix,
    stored: (key) => (hasNamespace(key) ? key : `${added}${key}`),
    former: (key) => (hasNamespace(key) || String(key).includes(ADDED) ? undefined : key),
    listed: (stored) => (stored.startsWith(added) ? stored.slice(added.length) : stored),
  }
}

/**
 * Keyv 6 leaves the namespace to its adapter. Colons in the namespace are escaped, so that the namespace `a` does not
 * include the keys of the namespace `a:b`.
 */
export function keyv6Layout(namespace: string | undefined): Layout {
  const prefix = namespace ? `${namespace.replace(/[%:]/g, encodeURIComponent)}:` : ''
  return {
    prefix,
    stored: (key) => `${prefix}${key}`,
    former: () => undefined,
    listed: (stored) => stored.slice(prefix.length),
  }
}
