// Finds the types that a user's declaration files could not name. TypeScript writes an inferred type as an import from a
// module that exports it, and considers only the modules that the user's program has loaded.
import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { Declarations } from '../../../scripts/api/declarations.mjs'
import { referencesOf } from '../../../scripts/api/describe.mjs'
import { entryPoints } from '../../../scripts/package/entries.mjs'
import { DIST } from '../../../scripts/package/files.mjs'

interface Declared {
  readonly file: string
  readonly name: string
  readonly nodes: readonly { readonly declaration?: { readonly type: string }; readonly type: string }[]
}

const IMPORT = /(?:\bfrom |\bimport |\bimport\()['"](\.[^'"]+)\.js['"]/g
const keyOf = ({ file, name }: Declared): string => `${file}#${name}`
/** TypeScript writes out the type of `typeof value`, and an alias that is private to its module. */
const isWrittenOut = ({ nodes }: Declared): boolean =>
  nodes.every(
    ({ type, declaration }) =>
      type === 'TSTypeAliasDeclaration' || /^(VariableDeclaration|TSDeclareFunction)$/.test(declaration?.type ?? type),
  )

/** Returns a line for each such type in the signatures of a public entry point. `dist` is that of an installed package. */
export function unexportedTypes(dist: string): string[] {
  const declarations = new Declarations()
  const exportsOf = (file: string): Declared[] => [...declarations.exportsOf(file).values()].filter(Boolean)
  const files = entryPoints().map(({ file }) => join(dist, `${relative(DIST, file)}.d.ts`))
  return files.flatMap((entry: string) => {
    const loaded = loadedBy(entry)
    const exported = new Set(
      files
        .filter((file: string) => loaded.has(file))
        .flatMap(exportsOf)
        .map(keyOf),
    )
    const named = new Map(exportsOf(entry).map((each) => [keyOf(each), each]))
    const lines: string[] = []
    for (const user of named.values())
      for (const name of referencesOf(user, declarations.textOf(user.file))) {
        const type: Declared | undefined = declarations.lookUp(user.file, name)
        if (type === undefined || named.has(keyOf(type))) continue
        if (exported.has(keyOf(type)) || isWrittenOut(type)) named.set(keyOf(type), type)
        else lines.push(`${relative(dist, entry)}: ${user.name} names ${type.name} of ${relative(dist, type.file)}`)
      }
    return lines
  })
}

function loadedBy(entry: string): Set<string> {
  const files = new Set([entry])
  for (const file of files)
    for (const [, path] of readFileSync(file, 'utf8').matchAll(IMPORT)) files.add(join(dirname(file), `${path}.d.ts`))
  return files
}
