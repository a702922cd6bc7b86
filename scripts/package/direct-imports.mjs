// Rewrites the imports of a compiled module so that each name comes from the module that defines it. The bundled
// command evaluates a module when it is first imported, and an index file would evaluate everything that it re-exports.
// The patterns rely on the regular output of tsc. An import that they do not recognize stays as it is.
import { readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'

const IMPORT = /^import \{([^}]*)\} from '(\.[^']+)';$/gm
const DYNAMIC_IMPORT = /\bconst \{([\w\s,]*)\} = await import\('(\.[^']+)'\)/g
const NAMED_REEXPORT = /^export \{([^}]*)\} from '(\.[^']+)';$/gm
const STAR_REEXPORT = /^export \* from '(\.[^']+)';$/gm
const DEFINITION = /^export (?:async )?(?:function\*?|const|let|class) (\w+)/gm

/** Parses `a, b as c` into pairs of the name before and after `as`. */
const namesIn = (list) =>
  list
    .split(',')
    .map((item) => item.trim().split(' as '))
    .filter(([name]) => name !== '')
    .map(([name, alias = name]) => [name, alias])

/** Returns the function that rewrites the code of a file. It reads each module once. */
export function directImports() {
  const tables = new Map()

  /** Maps each export of a file to the file that defines it and its name there. */
  function exportsOf(file) {
    if (tables.has(file)) return tables.get(file)
    const table = new Map()
    tables.set(file, table)
    const code = readFileSync(file, 'utf8')
    for (const [, from] of code.matchAll(STAR_REEXPORT))
      for (const [name, origin] of exportsOf(resolve(dirname(file), from))) table.set(name, origin)
    for (const [, list, from] of code.matchAll(NAMED_REEXPORT))
      for (const [name, alias] of namesIn(list)) table.set(alias, originOf(resolve(dirname(file), from), name))
    for (const [, name] of code.matchAll(DEFINITION)) table.set(name, { file, name })
    return table
  }

  const originOf = (file, name) => exportsOf(file).get(name) ?? { file, name }

  return (code, file) => {
    const each = (list, from, write) =>
      namesIn(list).map(([name, alias]) => {
        const origin = originOf(resolve(dirname(file), from), name)
        return write(origin.name, alias, origin.file)
      })
    const staticImport = (name, alias, path) => `import { ${name} as ${alias} } from ${JSON.stringify(path)};`
    const dynamicImport = (name, alias, path) =>
      `{ ${name}: ${alias} } = await import(${JSON.stringify(`${path}?only=${name}`)})`
    return code
      .replace(IMPORT, (_, list, from) => each(list, from, staticImport).join(' '))
      .replace(DYNAMIC_IMPORT, (_, list, from) => `const ${each(list, from, dynamicImport).join(', ')}`)
  }
}

/** Resolves the dynamic imports that `directImports` writes to modules with one export, so that the rest is dropped. */
export const singleExports = {
  name: 'single exports',
  setup({ onResolve, onLoad, initialOptions: { absWorkingDir } }) {
    // The path becomes a name in the bundle, which must not depend on where it was built.
    onResolve({ filter: /\?only=\w+$/ }, ({ path }) => ({ path: relative(absWorkingDir, path), namespace: 'only' }))
    onLoad({ filter: /./, namespace: 'only' }, ({ path }) => {
      const [file, name] = path.split('?only=')
      const contents = `export { ${name} } from ${JSON.stringify(resolve(absWorkingDir, file))}`
      return { contents, resolveDir: absWorkingDir }
    })
  },
}
