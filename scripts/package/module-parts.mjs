// An esbuild plugin for the command, which evaluates a module when it is first imported. The index of a workspace would
// evaluate everything that it exports, so an import of a workspace resolves to a module with only the imported names.
import { createHash } from 'node:crypto'
import { kindOf } from '../api/describe.mjs'
import { declarationFileOf, sourceFileOf } from './declare.mjs'
import { ownModules } from './entries.mjs'
import { read, root } from './files.mjs'

/** A static or dynamic import of a workspace. The first group has the names, if it lists them. */
const IMPORT = /(?:\{([^{}]*)\} (?:from |= await import\())?'(@coppice\/[^']+)'/g

/** `declarations` knows where each name is declared. */
export function moduleParts(declarations) {
  const modules = ownModules()

  /** Returns the statement that exports `name` from the file that declares it, or nothing if it is a type. */
  function exportOf(name, { source }) {
    const found = declarations.resolve(declarationFileOf(source), name)
    if (found !== undefined && (found.isTypeOnly || kindOf(found) === 'type')) return ''
    if (found === undefined || declarations.resolve(found.file, found.name) === undefined)
      return `export { ${name} } from ${JSON.stringify(source)}\n`
    return `export { ${found.name} as ${name} } from ${JSON.stringify(sourceFileOf(found.file))}\n`
  }

  const setup = ({ onResolve, onLoad }) => {
    onResolve({ filter: /^@coppice\//, namespace: 'file' }, ({ path, importer }) => {
      const names = namesImported(read(importer), path)
      if (names === undefined) return undefined
      // The path becomes a name in the bundle, so it is short.
      const id = createHash('sha256')
        .update([path, ...names].join())
        .digest('hex')
        .slice(0, 10)
      return { path: id, namespace: 'part', sideEffects: false, pluginData: { names, module: modules.get(path) } }
    })
    onLoad({ filter: /./, namespace: 'part' }, ({ pluginData: { names, module } }) => ({
      contents: names.map((name) => exportOf(name, module)).join(''),
      resolveDir: root,
    }))
  }
  return { name: 'module parts', setup }
}

/** The names that `code` imports from `specifier`, or undefined if it uses the module as a whole. */
function namesImported(code, specifier) {
  const lists = [...code.matchAll(IMPORT)].filter((match) => match[2] === specifier).map(([, list]) => list)
  if (lists.includes(undefined)) return undefined
  const items = lists.flatMap((list) => list.split(','))
  return [...new Set(items.flatMap((item) => /^\s*(?:type )?(\w+)/.exec(item)?.[1] ?? []))].sort()
}
