// JavaScript's rules for the names and the order of properties, which the proxies of the state imitate.

const MAX_ARRAY_INDEX = 2 ** 32 - 2
const ZERO = 48

/** Converts a property name that is an array index to a number. JavaScript lists such properties first. */
export function keyOf(name: string): string | number {
  let index = 0
  for (let i = 0; i < name.length; i++) {
    const digit = name.charCodeAt(i) - ZERO
    const hasLeadingZero = i > 0 && index === 0
    if (digit < 0 || digit > 9 || hasLeadingZero) return name
    index = 10 * index + digit
  }
  return name !== '' && index <= MAX_ARRAY_INDEX ? index : name
}

export function isInPropertyOrder(keys: readonly unknown[]): boolean {
  let sorted = 0
  while (typeof keys[sorted] === 'number' && (sorted === 0 || (keys[sorted] as number) > (keys[sorted - 1] as number)))
    sorted++
  while (typeof keys[sorted] === 'string') sorted++
  return sorted === keys.length
}

/** Sorts keys from insertion order into JavaScript's property order: ascending indexes, then the other names. */
export function inPropertyOrder(keys: readonly unknown[]): readonly unknown[] {
  if (isInPropertyOrder(keys)) return keys
  const indexes = new Uint32Array(keys.filter((key) => typeof key === 'number')).sort()
  return [...indexes, ...keys.filter((key) => typeof key === 'string')]
}

export const dataProperty = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  enumerable: true,
  configurable: true,
})
