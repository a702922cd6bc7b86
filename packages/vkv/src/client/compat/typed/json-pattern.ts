// Builds the pattern by which the store compares a value that omits generated defaults (value-pattern.ts).
import { isObject } from '../../values/value-paths.js'

/**
 * The store matches only values of up to eight times a pattern's size. This suffix, a head that no value has, makes room
 * for four times the length of the generated defaults.
 */
export const roomFor = (generatedLength: number): string => `\0${'!'.padEnd(generatedLength / 2)}\0`

/** Both arguments are JSON data. The pattern accepts anything where `filled` differs from `given`. */
export function jsonPattern(filled: unknown, given: unknown): string {
  if (!isObject(filled) || !isObject(given)) return filled === given ? JSON.stringify(given) : '\0\0'
  const isArray = Array.isArray(filled)
  const parts = Object.entries(filled).map(([name, part], i) => {
    const head = (i > 0 ? ',' : '') + (isArray ? '' : `${JSON.stringify(name)}:`)
    return Object.hasOwn(given, name) ? head + jsonPattern(part, Reflect.get(given, name)) : `\0${head}\0`
  })
  return isArray ? `[${parts.join('')}]` : `{${parts.join('')}}`
}
