// Compares selected source files in two esbuild bundles. Comparing their text is not enough, because the text depends
// on the rest of the bundle: esbuild writes paths relative to the working directory, and numbers every name that
// collides with another (`guard2`).
import { transform } from 'esbuild'
import { installedPackageOf } from './compile.ts'

/** esbuild opens the code of each input file with a comment that names the file. */
const FILE_COMMENT = /\n\n\/\/ (.+\.(?:[cm]?[jt]sx?|json|txt))(?=\n)/
const DECLARATION = /^(?:var|let|const|class|(?:async )?function\*?) ([\w$]+)/gm
const IMPORT = /^import (?:([^;"]+) from )?("[^"]+")(?: with \{[^}]*\})?;$/gm
/** Matches the paths of Coppice's own packages in a bundle that was stored without a manifest. */
const COPPICE_PACKAGE =
  /^(?:authority|clerk|configsvc|embedded|lookout|machine|mergeable|monitoring|protocol|replica|runtime|sim|simulate|vkv)\/dist\//

/** Some of the files of a bundle. */
export interface Part {
  readonly bundle: string
  includes(path: string): boolean
  /** Compare the files in the order of their paths, because their order in the bundle depends on who imports them first. */
  readonly isSorted?: boolean
}

interface Section {
  readonly path: string
  readonly code: string
}

function sectionsOf(bundle: string): Section[] {
  const pieces = bundle.replace(/^export \{[^}]*\};\n$(?![^])/m, '').split(FILE_COMMENT)
  const sections = [{ path: '', code: pieces[0]! }]
  for (let i = 1; i < pieces.length; i += 2) sections.push({ path: pieces[i]!, code: pieces[i + 1]! })
  return sections
}

/** The user's own files in a bundle that was stored without a manifest, inferred from their paths. */
export function inferOwnFiles(bundle: string): string[] {
  const paths = sectionsOf(bundle)
    .slice(1)
    .map((each) => each.path)
  const home = installedPackageOf(paths.at(-1) ?? '')?.directory
  // The path of ids.js shows where Coppice was installed. Up to 0.5.0, that file was directly in dist.
  const roots = paths.flatMap((path) => /^(.*)protocol\/dist\/(?:cluster\/)?ids\.js$/.exec(path)?.[1] ?? [])
  const isCoppice = (path: string): boolean =>
    roots.some((root) => path.startsWith(root) && COPPICE_PACKAGE.test(path.slice(root.length)))
  return paths.filter((path) => !isCoppice(path) && (installedPackageOf(path)?.directory ?? home) === home)
}

/**
 * Whether the selected files of two bundles are the same program, apart from layout, comments, paths and the names of
 * variables.
 */
export async function isSameCode(a: Part, b: Part): Promise<boolean> {
  // A bundle can have `string2` without `string`, if esbuild has dropped that as unused, so both supply the names.
  const declared = new Set([a, b].flatMap(({ bundle }) => [...bundle.matchAll(DECLARATION)].map(([, name]) => name!)))
  const [first, second] = await Promise.all([asFunction(a, declared), asFunction(b, declared)])
  // Minified together, two functions that differ only in the names of their variables become the same text.
  const separator = '__coppice_next_part__'
  const { code } = await transform(`${separator}();${first}${separator}();${second}`, { minifyIdentifiers: true })
  const [, one, other] = code.split(`${separator}();`)
  return one === other
}

/**
 * Rewrites the selected files of a bundle as one function, in the form `part(async function () {…})`. Names that refer
 * to the rest of the bundle lose the numbers that esbuild has appended to them.
 */
async function asFunction({ bundle, includes, isSorted }: Part, declared: ReadonlySet<string>): Promise<string> {
  const sections = sectionsOf(bundle).filter(({ path }) => includes(path))
  if (isSorted) sections.sort((a, b) => Number(a.path > b.path) - Number(a.path < b.path))
  const body = sections
    // esbuild wraps a CommonJS module in a method that is named after the file's path. Replace that name, so that the
    // path does not affect the comparison.
    .map(({ path, code }) => code.replace(`${JSON.stringify(path)}(`, 'file('))
    .join('\n')
    .replace(IMPORT, (_, names: string | undefined, from: string) => importAsVariables(names, from))
    .replace(/^export default /m, 'return ')
  // esbuild's `define` option replaces only the names that the selected files do not declare themselves.
  const define = Object.fromEntries([...declared].map((name) => [name, `__outer_${unnumbered(name, declared)}`]))
  const { code } = await transform(`part(async function () {${body}\n});`, { define, minifyWhitespace: true })
  return code
}

function importAsVariables(names: string | undefined, from: string): string {
  const patterns = names?.match(/\{[^}]*\}|[\w$]+(?=,|$)/g) ?? ['{}']
  return patterns.map((each) => `var ${each.replaceAll(' as ', ': ')} = imported(${from});`).join('')
}

/**
 * Removes the number that esbuild has appended to a name. `guard2` becomes `guard` if a bundle also declares `guard`,
 * whereas `sha256` stays unchanged.
 */
function unnumbered(name: string, declared: ReadonlySet<string>): string {
  for (let end = name.search(/\d*$/); end < name.length; end++) {
    const stem = name.slice(0, end)
    if (declared.has(stem) || stem in globalThis) return stem
  }
  return name
}
