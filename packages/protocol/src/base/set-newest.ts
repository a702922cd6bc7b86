// Keeps a map within a size, by forgetting the entry that was set longest ago.

/** Makes `key` the newest entry of `map`, and deletes the oldest one if there are more than `maxSize`. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, maxSize: number): void {
  map.delete(key)
  map.set(key, value)
  if (map.size > maxSize) map.delete(map.keys().next().value!)
}
