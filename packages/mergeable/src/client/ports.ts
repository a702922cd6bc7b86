// The platform services that working copies need besides a store. Node, browsers and tests each supply their own.

/** Durable storage for named strings. One process at a time has it open. */
export interface CopyStorage {
  /**
   * Returns the record with this name, if any. If the record is corrupt, throws a CopiesError with the code DAMAGED
   * that says where the record is stored.
   */
  read(name: string): Promise<string | undefined>
  /** Writes all records atomically, and resolves when they are durable. The value undefined deletes a record. */
  write(records: ReadonlyMap<string, string | undefined>): Promise<void>
  /**
   * Yields the content of every intact record whose name begins with `prefix`. A workspace uses it to
   * rebuild its list of unsent copies, which 0.2.0 and earlier did not keep.
   */
  scan?(prefix: string): AsyncIterable<string>
  /** Releases the storage for other processes. */
  close(): Promise<void>
}

/** The storage, clocks, randomness and timers of a workspace. */
export interface CopyPorts {
  readonly storage: CopyStorage
  /** The wall clock, in ms since 1970. It can jump. */
  wallMs(): number
  /** A clock that never goes back, in ms. It can pause while the host sleeps. */
  monotonicMs(): number
  /** Returns a globally unique string. */
  randomId(): string
  /** Calls `run` after a delay. Returns a function that cancels the call. */
  after(delayMs: number, run: () => void): () => void
  /** @internal Resolves after the pending promise callbacks, where the platform can do that without a delay. */
  endOfTurn?(): Promise<void>
  /** @internal Returns a function that calls `listener` in the present async context, where the platform has one. */
  bind?<Args extends unknown[], Result>(listener: (...args: Args) => Result): (...args: Args) => Result
}

/** Binds a callback to the async context of the call that supplies it, because any other call may cause it to run. */
export function inContext<Args extends unknown[], Result>(
  ports: CopyPorts,
  callback: (...args: Args) => Result,
): (...args: Args) => Result {
  return ports.bind?.(callback) ?? callback
}
