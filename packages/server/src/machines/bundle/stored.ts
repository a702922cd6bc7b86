// The stored bundle of one version of a state machine (NAME-VERSION.mjs) and its manifest (NAME-VERSION.json). Before
// log format 7, a bundle is replaced only when an operator accepts a change. After a downgrade of Coppice, the earlier
// release therefore still finds the bundle exactly as it wrote it.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from '@coppice/runtime/internal/files'
import * as z from 'zod'
import { inferOwnFiles, isSameCode } from './compare.ts'
import { digestOf, installedPackageOf, type Bundle } from './compile.ts'

const manifestSchema = z.object({
  format: z.literal(1),
  /** The digest of the bundle that this manifest describes. */
  bundle: z.string(),
  ownFiles: z.array(z.string()),
  /** The digest of the user's source files (see `Bundle.sources`), or an empty string if the sources are not known. */
  sources: z.string(),
  dependencies: z.record(z.string(), z.string()),
})
type Manifest = z.infer<typeof manifestSchema>

export interface Changes {
  readonly ownCode: boolean
  /** The names of third-party packages that differ from the stored ones. */
  readonly dependencies: readonly string[]
}

const manifestFileOf = (file: string): string => file.replace(/\.mjs$/, '.json')

/** Whether an earlier release has stored a bundle, whose commands may have seen the names that esbuild gave to classes. */
export function hasRenamedCode(directory: string): boolean {
  return bundleFilesIn(directory).some((file) => !readFileSync(file).includes('\nvar __name = '))
}

/** The path of the stored bundle that has exactly this code, if there is one. */
export function findStoredBundle(directory: string, { code }: Bundle): string | undefined {
  return bundleFilesIn(directory).find((file) => readFileSync(file, 'utf8') === code)
}

function bundleFilesIn(directory: string): string[] {
  return readdirSync(directory).flatMap((name) => (/-\d+\.mjs$/.test(name) ? [join(directory, name)] : []))
}

export function storeBundle(file: string, { code, ownFiles, sources, dependencies }: Bundle): void {
  writeManifest(file, { format: 1, bundle: digestOf(code), ownFiles: [...ownFiles], sources, dependencies })
  replaceFile(file, code)
}

/**
 * Compares a freshly compiled bundle with the stored bundle in `file`. If the sources differ but the code is
 * equivalent, the manifest is updated with the new sources' digest.
 */
export async function changesSince(file: string, fresh: Bundle): Promise<Changes> {
  const bundle = readFileSync(file, 'utf8')
  const stored = readManifest(file, bundle) ?? (await inferManifest(bundle, fresh))
  const ownPart = (code: string, files: readonly string[]) => ({
    bundle: code,
    includes: (path: string) => files.includes(path),
  })
  const isKnown = stored.sources === fresh.sources
  const isSame = isKnown || (await isSameCode(ownPart(bundle, stored.ownFiles), ownPart(fresh.code, fresh.ownFiles)))
  if (isSame && !isKnown) writeManifest(file, { ...stored, sources: fresh.sources })
  const names = Object.keys(fresh.dependencies)
  return {
    ownCode: !isSame,
    dependencies: names.filter((name) => stored.dependencies[name] !== fresh.dependencies[name]),
  }
}

async function inferManifest(bundle: string, fresh: Bundle): Promise<Manifest> {
  const dependencies: Record<string, string> = {}
  for (const [name, digest] of Object.entries(fresh.dependencies)) {
    // Coppice itself may use further files of the package, which the stored code cannot have imported.
    const includes = (path: string): boolean => {
      const installed = installedPackageOf(path)
      return (
        installed?.name === name && bundle.includes(`node_modules/${name}/${path.slice(installed.directory.length)}\n`)
      )
    }
    const files = { includes, isSorted: true }
    dependencies[name] = (await isSameCode({ bundle, ...files }, { bundle: fresh.code, ...files })) ? digest : ''
  }
  return { format: 1, bundle: digestOf(bundle), ownFiles: inferOwnFiles(bundle), sources: '', dependencies }
}

/** Undefined when there is no manifest, or when it describes another bundle. */
function readManifest(file: string, bundle: string): Manifest | undefined {
  const path = manifestFileOf(file)
  if (!existsSync(path)) return undefined
  try {
    const manifest = manifestSchema.parse(JSON.parse(readFileSync(path, 'utf8')))
    return manifest.bundle === digestOf(bundle) ? manifest : undefined
  } catch (cause) {
    throw new Error(
      `${path} is not a valid manifest. Remove the manifest, and the server will rebuild it from ${file}`,
      { cause },
    )
  }
}

function writeManifest(file: string, manifest: Manifest): void {
  replaceFile(manifestFileOf(file), `${JSON.stringify(manifest, undefined, 2)}\n`)
}
