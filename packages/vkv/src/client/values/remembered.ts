// Not every browser has `Map.prototype.getOrInsertComputed`.

/** Returns the value of the key, which is computed at its first use. */
export function remembered<K, V>(map: Map<K, V>, key: K, compute: (key: K) => V): V {
  if (!map.has(key)) map.set(key, compute(key))
  return map.get(key)!
}
