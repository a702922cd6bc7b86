// Reports large allocations to the watchdog before they happen, for built-in methods whose result can be far larger
// than their arguments. V8 cannot interrupt these methods, and ends the process if the result does not fit into the
// heap.

type Method = (this: unknown, ...args: unknown[]) => unknown

/** V8 keeps a longer array in a hash table, which takes several times as much memory. */
const MAX_FLAT_LENGTH = 2 ** 25
/** Allocations below this size are too small to justify checking the free space in the heap. */
const MIN_ANNOUNCED_BYTES = 1024 * 1024

/**
 * Converts a number or a string to a count. Any other value counts as 0, because converting it could call user code a
 * second time.
 */
const countOf = (value: unknown): number =>
  typeof value === 'number' || typeof value === 'string' ? Number(value) || 0 : 0

const lengthOf = (value: unknown): number => countOf((value as { length?: unknown } | null | undefined)?.length)

const arrayBytes = (length: number): number => length * (length > MAX_FLAT_LENGTH ? 48 : 8)

/**
 * Estimates the memory of a string. A string above 2^29 characters counts as 0, because V8 throws a RangeError without
 * allocating it.
 */
const stringBytes = (length: number): number => (length > 2 ** 29 ? 0 : 2 * length)

/**
 * Wraps the built-in methods that can allocate much memory, for the life of the process. While `isActive()` is true,
 * each wrapper calls `reserve` before a large allocation.
 */
export function announceAllocations(isActive: () => boolean, reserve: (bytes: number) => void): void {
  const wrap = (owner: object, name: string, bytesOf: (self: unknown, args: unknown[]) => number): void => {
    const native = (owner as Record<string, Method>)[name]!
    const { [name]: wrapper } = {
      [name](this: unknown, ...args: unknown[]): unknown {
        const bytes = isActive() ? bytesOf(this, args) : 0
        if (bytes >= MIN_ANNOUNCED_BYTES) reserve(bytes)
        return native.apply(this, args)
      },
    }
    Object.defineProperty(owner, name, { value: Object.defineProperty(wrapper, 'length', { value: native.length }) })
  }
  wrap(Array, 'from', (_, [source]) => arrayBytes(lengthOf(source)))
  for (const name of ['fill', 'toReversed', 'toSorted', 'toSpliced', 'with'])
    wrap(Array.prototype, name, (self) => arrayBytes(lengthOf(self)))
  wrap(Array.prototype, 'concat', (self, args) =>
    arrayBytes(args.reduce<number>((sum, each) => sum + (Array.isArray(each) ? each.length : 1), lengthOf(self))),
  )
  wrap(Array.prototype, 'join', (self, [separator = ',']) => stringBytes(lengthOf(self) * lengthOf(separator)))
  wrap(String.prototype, 'repeat', (self, [count]) => stringBytes(lengthOf(self) * countOf(count)))
  for (const name of ['padStart', 'padEnd']) wrap(String.prototype, name, (_, [length]) => stringBytes(countOf(length)))
  wrap(String.prototype, 'split', (self, [separator]) => (separator === '' ? arrayBytes(lengthOf(self)) : 0))
}
