// The types of the package. The compiler's declaration files are copied as CommonJS, which both module formats can
// import, so a project that both imports and requires the package has one type for each class. Only the adapters have a
// copy for each format, because their libraries may have different types in each.
import { join, relative } from 'node:path'
import { declarationFileOf, sourceFileOf } from './declare.mjs'
import { DIST, read, root, specifierOf } from './files.mjs'

const TYPES = join(DIST, 'types')
const IMPORT = /(\bfrom |\bimport |\bimport\()(['"])(\.[^'"]+|@coppice\/[^'"]+)\2/g
/** A doc comment that is no directive for the compiler. */
const DOC_COMMENT = /^ *\/\*\*(?! @ts-)[^]*?\*\/\n/gm
const FORMATS = [
  { folder: 'module', types: '.d.ts', code: '.js' },
  { folder: 'commonjs', types: '.d.cts', code: '.cjs' },
]

/** Returns the path and the content of each file. */
export function typeFiles(entries, declarations) {
  const listOf = (entry) => declarationFileOf(entry.list)
  const declaring = new Set(
    entries.flatMap((entry) => [...declarations.exportsOf(listOf(entry)).values()].map(({ file }) => file)),
  )
  const targetOf = (file, specifier) => declarations.fileOf(file, specifier)
  const texts = new Map()
  const textOf = (file) =>
    texts.get(file) ?? texts.set(file, withoutInternalDocs(read(file), declaring.has(file))).get(file)
  const files = new Map([[join(TYPES, 'commonjs', 'package.json'), JSON.stringify({ type: 'commonjs' })]])
  for (const entry of entries) {
    const used = new Set([listOf(entry)])
    for (const file of used)
      for (const [, , , specifier] of textOf(file).matchAll(IMPORT)) used.add(targetOf(file, specifier))
    // In a user's declaration files, TypeScript names a type only by an entry point that the program has loaded.
    const loaded = entries.map(namesakeOf).filter((name) => used.has(targetOf(entry.list, name)))
    const isNeeded = (other) => loaded.some((name) => `${name}/`.startsWith(`${namesakeOf(other)}/`))
    const others = entries.filter((other) => other !== entry && isNeeded(other))
    for (const format of FORMATS) {
      const link = (from, to) => specifierOf(from, copyOf(to, format)).replace(/\.d\.ts$/, '.js')
      const linked = (file, copy) =>
        textOf(file).replace(IMPORT, (_, before, quote, to) => before + quote + link(copy, targetOf(file, to)) + quote)
      for (const file of used) {
        const copy = copyOf(file, format)
        if (file !== listOf(entry) && !files.has(copy)) files.set(copy, linked(file, copy))
      }
      const imports = others.map(({ file }) => `import '${specifierOf(entry.file, file + format.code)}'\n`)
      files.set(entry.file + format.types, imports.join('') + linked(listOf(entry), entry.file))
    }
  }
  return files
}

/** The module that has the name of an entry point. The entry point is that module, or adds to it. */
const namesakeOf = ({ name, path, specifier }) => (path === '.' ? name : `@${specifier}`)

/** Leaves out the doc comments that no user can see, which are more than half of the types' size. */
function withoutInternalDocs(text, hasPublicNames) {
  return text.replace(DOC_COMMENT, (doc) =>
    doc.includes('@internal') ? '/** @internal */\n' : hasPublicNames ? doc : '',
  )
}

/** The place in dist of a declaration file, for an entry point of this format. */
function copyOf(file, { folder }) {
  const path = relative(root, sourceFileOf(file)).replace(/[\\/]src(?=[\\/])/, '')
  return join(TYPES, path.startsWith('packages') ? 'commonjs' : folder, path.replace(/\.ts$/, '.d.ts'))
}
