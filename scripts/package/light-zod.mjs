// Stands in for zod in the bundled client. Our schemas are written with zod's methods, which no bundler can drop, and
// some are exported in that form. This module offers the methods that they use on top of zod/mini, which has the same
// validators and a third of the size. test/integration/toolchain/light-zod.test.ts compares the two.
import * as mini from 'zod/mini'
import en from 'zod/v4/locales/en.js'

export * from 'zod/mini'

const METHODS = {
  optional: mini.optional,
  nullable: mini.nullable,
  default: mini._default,
  // zod's own is far larger, because it supports recursive shapes.
  extend: (schema, shape) => schema.clone({ ...schema.def, shape: { ...schema.shape, ...shape } }),
  exclude: (schema, values) => mini.enum(schema.options.filter((value) => !values.includes(value))),
  int: (schema) => schema.check(mini.int()),
  positive: (schema) => schema.check(mini.positive()),
  min: (schema, ...args) => schema.check((schema.type === 'number' ? mini.gte : mini.minLength)(...args)),
  max: (schema, ...args) => schema.check((schema.type === 'number' ? mini.lte : mini.maxLength)(...args)),
  regex: (schema, ...args) => schema.check(mini.regex(...args)),
  refine: (schema, ...args) => schema.check(mini.refine(...args)),
}

const methods = {}
for (const [name, make] of Object.entries(METHODS))
  methods[name] = function (...args) {
    return chained(make(this, ...args))
  }
const chained = (schema) => Object.assign(schema, methods)

// As zod does, leave a language that the application has chosen.
if (mini.config().localeError === undefined) mini.config(en())

export const array = (...args) => chained(mini.array(...args))
export const boolean = (...args) => chained(mini.boolean(...args))
export const custom = (...args) => chained(mini.custom(...args))
export const discriminatedUnion = (...args) => chained(mini.discriminatedUnion(...args))
export const int = (...args) => chained(mini.int(...args))
export const literal = (...args) => chained(mini.literal(...args))
export const number = (...args) => chained(mini.number(...args))
export const object = (...args) => chained(mini.object(...args))
export const record = (...args) => chained(mini.record(...args))
export const strictObject = (...args) => chained(mini.strictObject(...args))
export const string = (...args) => chained(mini.string(...args))
export const tuple = (...args) => chained(mini.tuple(...args))
export const union = (...args) => chained(mini.union(...args))
export const iso = { datetime: (...args) => chained(mini.iso.datetime(...args)) }
const oneOf = (...args) => chained(mini.enum(...args))
export { oneOf as enum }
