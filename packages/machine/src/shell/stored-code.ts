// The directory in which a server keeps the compiled versions of a group's machine, as NAME-VERSION.mjs with a manifest
// NAME-VERSION.json. This module removes the versions that the group no longer needs.
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** This file exists while the group's stored log holds no command that a restart would have to run. */
const REPLACEABLE = 'replaceable'
/** A spare does not know its group's version, so it keeps this many of the releases before the deployed one. */
const RECENT_RELEASES = 4

/** The code of one group on one server. */
export interface StoredCode {
  readonly directory: string
  readonly name: string
  /** The version of the module with which the server was started. */
  readonly deployed: number
}

/** Whether the code of a version may change, because no stored state depends on running it. */
export const isCodeReplaceable = (directory: string): boolean => existsSync(join(directory, REPLACEABLE))

/** See `isCodeReplaceable`. */
export const markCodeReplaceable = (directory: string): void => writeFileSync(join(directory, REPLACEABLE), '')

/** Returns the stored versions of a machine, oldest first. */
export function storedVersions({ directory, name }: StoredCode): number[] {
  const matches = readdirSync(directory).map((file) => /^(.+)-(\d+)\.mjs$/.exec(file))
  return matches.flatMap((match) => (match?.[1] === name ? [Number(match[2])] : [])).sort((a, b) => a - b)
}

/** Implements `Outcomes.retain`. A failure is only reported, because the next start tries again. */
export function retainCode(code: StoredCode, title: string | undefined, report: (message: string) => void): void {
  const { directory, name, deployed } = code
  try {
    if (title === undefined) return rmSync(join(directory, REPLACEABLE), { force: true })
    const current = Number(title.slice(name.length + 1))
    const stored = storedVersions(code)
    const recent = stored.filter((version) => version > current && version < deployed).slice(-RECENT_RELEASES)
    for (const version of stored.filter((each) => ![current, ...recent, deployed].includes(each)))
      for (const ending of ['json', 'mjs']) rmSync(join(directory, `${name}-${version}.${ending}`), { force: true })
    markCodeReplaceable(directory)
  } catch (error) {
    report(`cannot update the stored code in ${directory}: ${(error as Error).message}`)
  }
}
