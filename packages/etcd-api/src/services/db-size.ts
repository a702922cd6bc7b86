// The size of the database that Status and the metrics report.

/** etcdctl divides by the size, and no database file of etcd is empty. */
const MIN_DB_BYTES = 4_096

export function dbSizeOf(stateBytes: number): number {
  return Math.max(MIN_DB_BYTES, stateBytes)
}
