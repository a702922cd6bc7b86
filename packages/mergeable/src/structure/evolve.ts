// Schema evolution. Two types are compatible if they differ only in the fields of their records. A
// value is then stored in their union, and each version of an application sees its own fields of it.
import { compareTexts } from '../elements/order.ts'
import type { MergeType } from '../merge-type.ts'
import { listOf } from '../types/list-of.ts'
import { map, option } from '../types/maps.ts'
import { recordOf, tuple } from '../types/products.ts'
import { type Container, type Step, traitsOf } from './traits.ts'

/**
 * Returns the type that has the record fields of both types, or undefined if the types are not compatible. The fields
 * of `stored` come first. `shows` selects the fields that the application can read and edit: those of `wanted` only, or
 * those of both types.
 */
export function unionOf(
  stored: MergeType,
  wanted: MergeType,
  shows: 'wanted' | 'both' = 'both',
): MergeType | undefined {
  return united(stored, wanted, shows)
}

/**
 * Returns the type to which a value of type `stored` migrates. That type is `wanted` plus, as hidden fields, the record
 * fields that only `stored` has.
 */
export function migratedType(stored: MergeType, wanted: MergeType): MergeType {
  return united(stored, wanted, 'migrated')!
}

const typesWithAllFields = new WeakMap<MergeType, MergeType>()

/** Returns the same type with views that show all fields. */
export function withAllFields(type: MergeType): MergeType {
  if (!typesWithAllFields.has(type)) typesWithAllFields.set(type, united(type, type, 'all')!)
  return typesWithAllFields.get(type)!
}

function united(
  stored: MergeType,
  wanted: MergeType,
  shows: 'wanted' | 'both' | 'all' | 'migrated',
): MergeType | undefined {
  const incompatible = shows === 'migrated' ? wanted : undefined
  const [a, b] = [traitsOf(stored).container, traitsOf(wanted).container]
  if (a === undefined || b === undefined) return stored.name === wanted.name ? wanted : incompatible
  if (a.kind !== b.kind) return incompatible
  if (a.fields === undefined || b.fields === undefined) {
    const types = a.types.map((type, i) => b.types[i] && united(type, b.types[i], shows))
    if (a.types.length !== b.types.length || !types.every((type) => type !== undefined)) return incompatible
    return a.kind === 'tuple' ? tuple(...types) : { map, option, listOf }[a.kind as 'map'](types[0]!)
  }
  const names = [...new Set([...a.fields.all, ...b.fields.all])]
  const types = names.map((name) => {
    const [x, y] = [a.typeAt(name), b.typeAt(name)]
    if (x === undefined || y === undefined) return x ?? y
    // A copy that has skipped a type version can still have a hidden field in a type that the store has since replaced.
    if (!b.fields!.visible.includes(name) && united(x, y, 'all') === undefined) return x
    return united(x, y, shows)
  })
  if (!types.every((type) => type !== undefined)) return undefined
  const visible = [...b.fields.visible, ...(shows === 'both' ? a.fields.visible : [])]
  return recordOf(names, types, shows === 'all' ? names : [...new Set(visible)])
}

const canonicalNames = new WeakMap<MergeType, string>()

function canonicalName(type: MergeType): string {
  let name = canonicalNames.get(type)
  if (name === undefined) {
    const { container } = traitsOf(type)
    const parts = container?.fields?.all
      .toSorted(compareTexts)
      .map((field) => `${JSON.stringify(field)}:${canonicalName(container.typeAt(field)!)}`)
    name =
      container === undefined ? type.name : `${container.kind}<${(parts ?? container.types.map(canonicalName)).join()}>`
    canonicalNames.set(type, name)
  }
  return name
}

/** Whether two types differ at most in the order of record fields. Their values then have the same texts. */
export function hasSameFields(a: MergeType, b: MergeType): boolean {
  return a.name === b.name || canonicalName(a) === canonicalName(b)
}

/**
 * Converts a value to another type. The parts that both types have are carried over, and all other
 * parts of the result are empty.
 */
export function convert(from: MergeType, to: MergeType, value: unknown): unknown {
  if (from.name === to.name) return value
  const [a, b] = [traitsOf(from).container, traitsOf(to).container]
  if (a === undefined || a.kind !== b?.kind) return to.empty
  return b.with(to.empty, convertedChildren(a, b, value))
}

function convertedChildren(from: Container, to: Container, value: unknown): ReadonlyMap<Step, unknown> {
  const children = new Map<Step, unknown>()
  for (const step of from.steps(value)) {
    const type = to.typeAt(step)
    if (type !== undefined) children.set(step, convert(from.typeAt(step)!, type, from.get(value, step)))
  }
  return children
}
