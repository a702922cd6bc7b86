// Computes the digests by which the members of a group compare the user's code. They depend on no path, and on no version
// of Node.js, Coppice or a library.
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { titleOf, type AnyDefinition } from '../core/definition.ts'
import type { Identify } from '../core/ports.ts'
import { storedVersions, type StoredCode } from './stored-code.ts'

const DIGEST_CHARS = 12

const digestOf = (parts: unknown): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, DIGEST_CHARS)

/** Identifies a compiled module by the digest of the user's files that its manifest has now. */
export function identifyFiles(code: StoredCode): Identify {
  // The directory is gone while its group is being removed.
  const stored = existsSync(code.directory) ? storedVersions(code) : []
  const sources = new Map(stored.map((version) => [version, sourcesOf(code, version)]))
  const digest = sources.get(code.deployed)?.slice(0, DIGEST_CHARS)
  if (digest === undefined) return () => undefined
  const deployed = { version: `${code.name}/${code.deployed}`, of: 'files', digest } as const
  return (stepSources) =>
    stepSources.length === 0
      ? deployed
      : { ...deployed, storedSteps: digestOf(stepSources.map((version) => [version, sources.get(version)])) }
}

/** Returns undefined if the sources are not known, as for a module that release 0.2.0 has stored. */
function sourcesOf({ directory, name }: StoredCode, version: number): string | undefined {
  const manifest = join(directory, `${name}-${version}.json`)
  // The text is not parsed, because a damaged manifest must not keep a server from starting.
  return existsSync(manifest) ? /"sources":\s*"([\da-f]+)"/.exec(readFileSync(manifest, 'utf8'))?.[1] : undefined
}

/** Identifies a definition that a program hosts itself. Its files are unknown, so this covers the text of its functions. */
export function identifyFunctions(definition: AnyDefinition): Identify {
  const { initial, invariant, commands, queries = {}, upgrade = {} } = definition
  const functions = [
    ...Object.entries({ initial, invariant, ...upgrade }),
    ...Object.entries(commands).map(([name, { run }]) => [name, run]),
    ...Object.entries(queries).map(([name, { look }]) => [name, look]),
  ]
  // Line endings and the stripping of types change only white space.
  const digest = digestOf(functions.map(([name, run]) => [name, String(run).replace(/\s+/g, '')]))
  return () => ({ version: titleOf(definition), of: 'functions', digest })
}
