// The types of the package. The compiler's declaration files are copied as CommonJS, which both module formats can
// import, so a project that both imports and requires the package has one type for each class. Only the adapters have a
// copy for each format, because their libraries may have different types in each.
import { basename, dirname, join, relative } from 'node:path'
import { compile } from './compile.mjs'
import { DIST, read, root, specifierOf } from './files.mjs'

const TYPES = join(DIST, 'types')
const ADAPTER_TYPES = join(root, 'node_modules', '.cache', 'coppice-adapter-types')
const IMPORT = /(\bfrom |\bimport |\bimport\()(['"])(\.[^'"]+|@coppice\/[^'"]+)\2/g
/** A doc comment that is no directive for the compiler. */
const DOC_COMMENT = /^ *\/\*\*(?! @ts-)[^]*?\*\/\n/gm
const FORMATS = [
  { folder: 'module', types: '.d.ts', code: '.js' },
  { folder: 'commonjs', types: '.d.cts', code: '.cjs' },
]

/**
 * Compiles the declarations of the adapters, and returns `modules` with those files. Their types are not checked, because
 * their libraries are not installed here. `npm run suites` does that, and `isolatedDeclarations` guarantees that both
 * produce the same declarations.
 */
export function withAdapterTypes(modules) {
  compile('-p', join(root, 'adapters', 'tsconfig.unchecked.json'), '--outDir', ADAPTER_TYPES)
  const typesOf = ({ dir }) => join(ADAPTER_TYPES, basename(dir), 'src', 'index.d.ts')
  return new Map([...modules].map(([name, each]) => [name, each.isAdapter ? { ...each, types: typesOf(each) } : each]))
}

/** Returns the path and the content of each file. `modules` has the declaration file of each specifier `@coppice/…`. */
export function typeFiles(entries, modules, declarations) {
  const declaring = new Set(
    entries.flatMap(({ types, values, typeNames }) =>
      [...values, ...typeNames].map((name) => declarations.resolve(types, name).file),
    ),
  )
  const targetOf = (file, specifier) =>
    modules.get(specifier)?.types ?? join(dirname(file), specifier.replace(/\.js$/, '.d.ts'))
  const texts = new Map()
  const textOf = (file) =>
    texts.get(file) ?? texts.set(file, withoutInternalDocs(read(file), declaring.has(file))).get(file)
  const files = new Map([[join(TYPES, 'commonjs', 'package.json'), JSON.stringify({ type: 'commonjs' })]])
  for (const entry of entries) {
    const used = new Set([entry.types])
    for (const file of used)
      for (const [, , , specifier] of textOf(file).matchAll(IMPORT)) used.add(targetOf(file, specifier))
    // In a user's declaration files, TypeScript names a type only by an entry point that the program has loaded.
    const loaded = entries.map(namesakeOf).filter((name) => used.has(modules.get(name)?.types))
    const isNeeded = (other) => loaded.some((name) => `${name}/`.startsWith(`${namesakeOf(other)}/`))
    const others = entries.filter((other) => other !== entry && isNeeded(other))
    for (const format of FORMATS) {
      const link = (from, to) => specifierOf(from, copyOf(to, format)).replace(/\.d\.ts$/, '.js')
      for (const file of used) {
        const copy = copyOf(file, format)
        if (files.has(copy)) continue
        const linked = textOf(file).replace(
          IMPORT,
          (_, before, quote, to) => before + quote + link(copy, targetOf(file, to)) + quote,
        )
        files.set(copy, linked.replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n'))
      }
      const names = [...entry.values, ...entry.typeNames.map((name) => `type ${name}`)]
      const imports = others.map(({ file }) => `import '${specifierOf(entry.file, file + format.code)}'\n`)
      const exports = `export { ${names.join(', ')} } from '${link(entry.file, entry.types)}'\n`
      files.set(entry.file + format.types, imports.join('') + exports)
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
  const path = relative(root, file)
  if (path.startsWith('packages')) return join(TYPES, 'commonjs', path.replace(/[\\/]dist(?=[\\/])/, ''))
  return join(TYPES, folder, 'adapters', relative(ADAPTER_TYPES, file).replace(/[\\/]src(?=[\\/])/, ''))
}
