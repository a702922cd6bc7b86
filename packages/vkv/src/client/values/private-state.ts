// Recognizes an instance of a class whose state JSON cannot see, because it is not in the instance's public fields.

/** A use of a private member, other than a call. */
const PRIVATE_USE = /(?<=[\p{ID_Continue}$])\.(#[\p{ID_Continue}$]+)(?![\p{ID_Continue}$(])/gu
/** The declaration of a private member that holds nothing of an instance: a static member, an accessor or a method. */
const STATELESS = /\bstatic\s*(#[\p{ID_Continue}$]+)|(?<!\.)(#[\p{ID_Continue}$]+)\s*\(/gu

interface Class {
  readonly hasPrivateFields: boolean
  readonly getters: readonly string[]
}

const classes = new WeakMap<object, Class>()

export function hasPrivateState(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null
  const { hasPrivateFields, getters } = classOf(prototype)
  if (hasPrivateFields || getters.length === 0) return hasPrivateFields
  // Compilers turn private fields into WeakMaps. A getter of such state finds nothing in a copy of the public fields.
  const fields = Object.entries(value).map(([name, field]) => [name, { value: field, writable: true }])
  const copy = Object.create(prototype, Object.fromEntries(fields) as PropertyDescriptorMap) as object
  return getters.some((name) => !yields(copy, name) && yields(value, name))
}

function yields(object: object, getter: string): boolean {
  try {
    return Reflect.get(object, getter) !== undefined
  } catch {
    return false
  }
}

const PLAIN: Class = { hasPrivateFields: false, getters: [] }

function classOf(prototype: object | null): Class {
  // This also recognizes the Object.prototype of another realm.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return PLAIN
  let known = classes.get(prototype)
  if (known !== undefined) return known
  const inherited = classOf(Object.getPrototypeOf(prototype) as object)
  const members = Object.getOwnPropertyDescriptors(prototype) as Record<string, PropertyDescriptor>
  const source = Object.hasOwn(members, 'constructor') ? String(members['constructor']!.value) : ''
  known = {
    hasPrivateFields: inherited.hasPrivateFields || usesPrivateField(source),
    getters: [...inherited.getters, ...Object.keys(members).filter((name) => members[name]!.get !== undefined)],
  }
  classes.set(prototype, known)
  return known
}

function usesPrivateField(source: string): boolean {
  const stateless = new Set([...source.matchAll(STATELESS)].map(([, field, method]) => field ?? method))
  return [...source.matchAll(PRIVATE_USE)].some(([, name]) => !stateless.has(name))
}
