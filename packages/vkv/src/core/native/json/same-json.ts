// Compares two JSON texts by their meaning (PROTOCOL 9), with the result of `JSON.parse` and deep equality: white space,
// the order of fields, escapes and the spelling of numbers do not matter, and the last of two equal field names counts.
import type { Json } from '@coppice/mergeable/core'
import { readJson } from '@coppice/mergeable/internal/helpers'

type Fields = Readonly<Record<string, Json>>

/** Returns false if either text is not JSON. Numbers are compared as doubles, and -0 equals 0. It does not recurse. */
export function sameJson(left: string, right: string): boolean {
  const pending = [parsed(left), parsed(right)]
  while (pending.length > 0) {
    const b = pending.pop()
    const a = pending.pop()
    if (Array.isArray(a)) {
      if (!Array.isArray(b) || a.length !== b.length) return false
      for (let i = 0; i < a.length; i++) pending.push(a[i] as Json, b[i] as Json)
    } else if (isObject(a)) {
      const names = Object.keys(a)
      if (!isObject(b) || names.length !== Object.keys(b).length) return false
      for (const name of names) pending.push(a[name], Object.hasOwn(b, name) ? b[name] : undefined)
    } else if (a === undefined || a !== b) return false
  }
  return true
}

function isObject(value: Json | undefined): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function parsed(text: string): Json | undefined {
  try {
    return readJson(text)
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}
