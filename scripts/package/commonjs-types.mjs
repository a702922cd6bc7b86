// Generates the types of an entry point for `require`. They refer to the declarations of the ECMAScript module, so a
// project that both imports and requires the package has one type for each class.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

const GENERIC_CLASS = /^export declare (?:abstract )?class (\w+)<([^{]*?)>(?= \{| implements| extends)/gm
const CLASS = /^export declare (?:abstract )?class (\w+)/gm

function declarationsIn(directory, pattern) {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.d.ts'))
  return files.flatMap((file) => [...readFileSync(join(directory, file), 'utf8').matchAll(pattern)])
}

/** The type parameters of all generic classes in a directory, by class name. */
export function genericClasses(directory) {
  return new Map(declarationsIn(directory, GENERIC_CLASS).map(([, name, parameters]) => [name, parameters]))
}

const kindOf = (value) =>
  typeof value === 'function' && /^class\b/.test(Function.prototype.toString.call(value)) ? 'class' : 'value'

/** Loads a module and returns the kind of each export: `class` or `value`. */
export async function loadedExports(file) {
  const exported = Object.entries(await import(pathToFileURL(file).href))
  return Object.fromEntries(exported.map(([key, value]) => [key, kindOf(value)]))
}

/** Like `loadedExports`, for an adapter, which cannot be loaded where its library is not installed. */
export async function declaredExports(file) {
  const { build } = await import('esbuild')
  const options = { bundle: true, format: 'esm', platform: 'node', packages: 'external', write: false, metafile: true }
  const { metafile } = await build({ entryPoints: [file], logLevel: 'error', ...options })
  const classes = new Set(declarationsIn(dirname(file), CLASS).map(([, name]) => name))
  const [{ exports }] = Object.values(metafile.outputs)
  return Object.fromEntries(exports.map((key) => [key, classes.has(key) ? 'class' : 'value']))
}

/** `module` is the import specifier of the ECMAScript module's types, and `kinds` describes its exports. */
export function commonJsTypes(module, kinds, generics) {
  const from = `from '${module}' with { 'resolution-mode': 'import' }`
  const types = [`import type * as all ${from}`, `export type * ${from}`]
  for (const [key, kind] of Object.entries(kinds)) {
    if (key === 'default') types.push('declare const _default: typeof all.default', 'export default _default')
    else types.push(`export declare const ${key}: typeof all.${key}`)
    if (kind === 'class') types.push(typeOfClass(key, generics.get(key)))
  }
  return `${types.join('\n')}\n`
}

function typeOfClass(name, parameters) {
  if (parameters === undefined) return `export type ${name} = all.${name}`
  const declared = parameters.replace(/ extends (?=[A-Z])/g, ' extends all.')
  const names = parameters.split(',').map((each) => each.trim().split(' ')[0])
  return `export type ${name}<${declared}> = all.${name}<${names.join(', ')}>`
}
