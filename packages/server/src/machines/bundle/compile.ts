// Compiles the module of a user's state machine into one file, and sorts the inputs of that file into the
// user's own code, Coppice, and third-party packages.
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { build, stop, type Metafile, type OutputFile } from 'esbuild'

/** Defines `require` in the bundle, because bundled packages may have been written for CommonJS. */
const WITH_REQUIRE = `import { createRequire as makeRequire } from 'node:module'; const require = makeRequire(import.meta.url);`

export interface Bundle {
  readonly code: string
  /** A comment with the inline source map of `code`. */
  readonly sourceMap: string
  /** The user's own files, as the comments in `code` name them. */
  readonly ownFiles: readonly string[]
  /** A digest of the source text of `ownFiles`. It depends on no path and on no compiler. */
  readonly sources: string
  /** For each package that the user's code imports, directly or not: a digest of its bundled files. */
  readonly dependencies: Readonly<Record<string, string>>
}

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex')

let users = 0

/** Runs `work`, then stops esbuild's child process, which would otherwise live as long as the server. */
export async function withCompiler<T>(work: () => Promise<T>): Promise<T> {
  users++
  try {
    return await work()
  } finally {
    if (--users === 0) await stop()
  }
}

/**
 * Compiles `file` into a bundle that will be loaded from the path `into`. Without `keepNames`, classes and functions may
 * get other names.
 */
export async function compile(file: string, into: string, keepNames: boolean): Promise<Bundle> {
  const entry = realpathSync(file)
  const base = dirname(entry)
  const { outputFiles, metafile } = await build({
    entryPoints: [entry],
    absWorkingDir: base,
    bundle: true,
    format: 'esm',
    platform: 'node',
    // The target is a part of the stored format: bundles are compared with stored ones.
    target: 'node20',
    keepNames,
    legalComments: 'none',
    banner: { js: WITH_REQUIRE },
    logLevel: 'silent',
    sourcemap: 'external',
    sourcesContent: false,
    metafile: true,
    outfile: resolve(into),
    write: false,
  })
  const [map, code] = outputFiles as [OutputFile, OutputFile]
  const { own, packages } = inputsOf(metafile, base)
  const digest = (files: readonly string[]): string =>
    digestOf(files.map((each) => digestOf(sourceOf(resolve(base, each)))).join())
  return {
    code: code.text,
    sourceMap: `//# sourceMappingURL=data:application/json;base64,${Buffer.from(map.contents).toString('base64')}`,
    ownFiles: own,
    sources: digest(own),
    dependencies: Object.fromEntries([...packages].map(([name, files]) => [name, digest(files)])),
  }
}

/** The package below node_modules that holds a file, or undefined. `path` has forward slashes. */
export function installedPackageOf(path: string): { name: string; directory: string } | undefined {
  const [directory, name] = /^(?:.*\/)?node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(path) ?? []
  return directory === undefined || name === undefined ? undefined : { name, directory }
}

/**
 * Lists the user's own files and the files of third-party packages. It follows the imports from the entry point in
 * source order, and does not follow imports of Coppice.
 */
function inputsOf({ inputs, outputs }: Metafile, base: string): { own: string[]; packages: Map<string, string[]> } {
  const entry = Object.values(outputs).find((each) => each.entryPoint !== undefined)!.entryPoint!
  const packageOf = (path: string) => installedPackageOf(resolve(base, path).replaceAll(sep, '/'))
  // Files in the entry point's own package count as the user's code, because the application may itself be installed
  // below node_modules.
  const home = packageOf(entry)?.directory
  const own: string[] = []
  const packages = new Map<string, string[]>()
  const reached = new Set([entry])
  for (const path of reached) {
    const installed = packageOf(path)
    if (installed === undefined || installed.directory === home) own.push(path)
    else packages.set(installed.name, [...(packages.get(installed.name) ?? []), path])
    for (const each of inputs[path]!.imports)
      if (each.path in inputs && !isCoppice(resolve(base, each.path), each.original)) reached.add(each.path)
  }
  return { own, packages }
}

/** Whether an import leads into Coppice, by the package's name or by a path into its build or into a workspace. */
function isCoppice(file: string, specifier = ''): boolean {
  if (/^(coppice(\/|$)|@coppice\/)/.test(specifier)) return true
  const [root] = /^.*(?=[\\/]dist[\\/])|^.*[\\/]packages[\\/][\w-]+(?=[\\/]src[\\/])/.exec(file) ?? []
  if (root === undefined || !existsSync(join(root, 'package.json'))) return false
  return /"name":\s*"(coppice|@coppice\/[^"]+)"/.test(readFileSync(join(root, 'package.json'), 'utf8'))
}

/**
 * Returns the text of an input file without the differences that editors and checkouts cause: the byte-order mark and
 * line endings. A data: URL is not a file and yields an empty string, because its content is part of the file that
 * imports it.
 */
function sourceOf(file: string): string {
  if (!existsSync(file)) return ''
  return readFileSync(file, 'utf8')
    .replace(/^\uFEFF/, '')
    .replaceAll('\r\n', '\n')
}
