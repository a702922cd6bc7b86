// Records and tuples. Each part merges independently of the others.
import { compareTexts } from '../elements/order.ts'
import { invalid, within } from '../errors.ts'
import {
  arrayOf,
  type DraftOf,
  type Editing,
  mergeType,
  type MergeType,
  objectOf,
  storedText,
  type ViewOf,
} from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import type { Container, Step } from '../structure/traits.ts'

/** The parts of a record or tuple, in the order in which its type lists them. */
export type Parts = readonly unknown[]
type Fields = { readonly [name: string]: MergeType }

/** Named fields, each of which merges independently. Later versions of an application can add, remove and reorder them. */
export function record<F extends Fields>(
  fields: F,
): MergeType<Parts, { readonly [K in keyof F]: ViewOf<F[K]> }, { readonly [K in keyof F]: DraftOf<F[K]> }> {
  const names = Object.keys(fields)
  return recordOf(names, Object.values(fields), names) as never
}

/**
 * A record whose views and drafts show only the `visible` fields. The other fields belong to other
 * versions of the application, and are stored and merged without being shown.
 */
export function recordOf(
  names: readonly string[],
  types: readonly MergeType[],
  visible: readonly string[],
): MergeType<Parts> {
  const { container, ...product } = productOf(types, names)
  const all = [...names.keys()]
  const shown = visible.map((name) => names.indexOf(name))
  const sorted = all.toSorted((a, b) => compareTexts(names[a]!, names[b]!))
  const prefixes = sorted.map((i, n) => `${n === 0 ? '' : ','}${JSON.stringify(names[i])}:`)
  // Builds each object by copying a template that already has all properties as its own, so that assigning to a field
  // named `__proto__` is safe.
  const objectWith = (positions: readonly number[]) => {
    const template = Object.fromEntries(positions.map((i) => [names[i]!, undefined as unknown]))
    return (each: (type: MergeType, i: number) => unknown): never => {
      const object = { ...template }
      for (const i of positions) object[names[i]!] = each(types[i]!, i)
      return object as never
    }
  }
  const [withAll, withShown] = [objectWith(all), objectWith(shown)]
  return mergeType<Parts, unknown, unknown>(
    {
      ...product,
      name: `record{${types.map((type, i) => `${fieldName(names[i]!)}:${type.name}`).join(',')}}`,
      view: (value) => withShown((type, i) => type.view(value[i])),
      toJson: (value, form) => withAll((type, i) => type.toJson(value[i], form)),
      fromJson(json) {
        const given = objectOf(json, 'a record')
        for (const name of Object.keys(given))
          if (container.typeAt(name) === undefined) throw invalid(MESSAGES.unknownField(name))
        // A field that was added to the type later is missing from values that were stored earlier.
        return types.map((type, i) => {
          const name = names[i]!
          return Object.hasOwn(given, name) ? within(name, () => type.fromJson(given[name])) : type.empty
        })
      },
      edit(value, stamps) {
        const editings: (Editing<unknown, unknown> | undefined)[] = []
        return {
          draft: withShown((type, i) => (editings[i] = type.edit(value[i], stamps)).draft),
          result: () => resultOf(value, editings),
        }
      },
    },
    {
      container: { ...container, kind: 'record', fields: { all: names, visible } },
      text(value) {
        let text = '{'
        for (let n = 0; n < sorted.length; n++) text += prefixes[n]! + storedText(types[sorted[n]!]!, value[sorted[n]!])
        return `${text}}`
      },
    },
  )
}

/** A fixed number of parts, each of which merges independently. */
export function tuple<T extends readonly MergeType[]>(
  ...types: T
): MergeType<Parts, { readonly [I in keyof T]: ViewOf<T[I]> }, { readonly [I in keyof T]: DraftOf<T[I]> }> {
  const { container, ...product } = productOf(types, [...types.keys()])
  return mergeType(
    {
      ...product,
      name: `${types.length === 2 ? 'pair' : 'tuple'}<${types.map((type) => type.name).join(',')}>`,
      view: (value) => types.map((type, i) => type.view(value[i])) as never,
      toJson: (value, form) => types.map((type, i) => type.toJson(value[i], form)),
      fromJson(json) {
        const given = arrayOf(json, 'a tuple')
        if (given.length !== types.length) throw invalid(MESSAGES.tupleLength(types.length, given.length))
        return types.map((type, i) => within(i, () => type.fromJson(given[i])))
      },
      edit(value, stamps) {
        const editings = types.map((type, i) => type.edit(value[i], stamps))
        return { draft: editings.map((part) => part.draft) as never, result: () => resultOf(value, editings) }
      },
    },
    { container: { ...container, kind: 'tuple' } },
  )
}

/** Returns `value` itself if no part has changed, so that later comparisons can skip it. */
function resultOf(value: Parts, editings: readonly (Editing<unknown, unknown> | undefined)[]): Parts {
  let result: unknown[] | undefined
  for (let i = 0; i < editings.length; i++) {
    const editing = editings[i]
    const part = editing === undefined ? value[i] : editing.result()
    if (part !== value[i]) (result ??= value.slice())[i] = part
  }
  return result ?? value
}

/** The behaviour that records and tuples share. */
function productOf(types: readonly MergeType[], steps: readonly Step[]) {
  const positions = new Map(steps.map((step, i) => [step, i]))
  const container: Omit<Container<Parts>, 'kind'> = {
    types,
    typeAt: (step) => types[positions.get(step) ?? -1],
    get: (value, step) => value[positions.get(step) ?? -1],
    steps: () => steps,
    compare(a, b, visit) {
      for (let i = 0; i < steps.length; i++) if (a[i] !== b[i]) visit(steps[i]!, a[i], b[i])
    },
    with: (value, changes) =>
      steps.map((step, i) => {
        const part = changes.has(step) ? changes.get(step) : value[i]
        return part === undefined ? types[i]!.empty : part
      }),
  }
  return {
    container,
    empty: types.map((type) => type.empty) as Parts,
    merge: (lca: Parts, current: Parts, incoming: Parts): Parts =>
      types.map((type, i) => within(steps[i]!, () => type.merge(lca[i], current[i], incoming[i]))),
    equals: (a: Parts, b: Parts): boolean => a === b || types.every((type, i) => type.equals(a[i], b[i])),
  }
}

const PLAIN_NAME = /^[A-Za-z_][\w-]*$/

/** A field name as it appears in a type expression: quoted unless it is a plain word. */
function fieldName(name: string): string {
  return PLAIN_NAME.test(name) ? name : JSON.stringify(name)
}
