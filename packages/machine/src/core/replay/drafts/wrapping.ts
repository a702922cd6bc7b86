// The methods of a `LegacyDraft` that its wrappers use.

export interface Wrapping {
  wrap(value: unknown, container?: object): unknown
  unwrap(value: object): object
  place(container: object, key: unknown, value: unknown): unknown
  removed(value: unknown): void
  deletedFrom<T>(container: object): Set<T>
  deletedSoFar(container: object): Set<unknown>
}
