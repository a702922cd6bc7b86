// An archive holds the code of a user's state machine that was extracted from a backup file: the compiled bundles of
// all versions, in one file named GROUP.machine. A server uses the archive when it does not have the machine's source.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { machineCodeSchema, type GroupName, type MachineCode } from '@coppice/protocol'
import { makeDirectory } from '@coppice/runtime'
import * as z from 'zod'
import { writeStateFile } from '../base/state-file.ts'

const ENDING = '.machine'
const archiveSchema = z.object({ format: z.literal(1), files: machineCodeSchema })

/** The directory below a replica's data directory where a restore puts archives. */
export const ARCHIVES_DIR = 'machines'

export const archiveNameOf = (group: GroupName): string => `${group}${ENDING}`
export const isArchive = (file: string): boolean => file.endsWith(ENDING)

/** The group's archive in the first of `directories` that has one. */
export function findArchive(group: GroupName, directories: readonly (string | undefined)[]): string | undefined {
  return directories.flatMap((dir) => (dir === undefined ? [] : [join(dir, archiveNameOf(group))])).find(existsSync)
}

/** Returns the path of the archive. */
export function writeArchive(directory: string, group: GroupName, files: MachineCode): string {
  makeDirectory(directory)
  const path = join(directory, archiveNameOf(group))
  writeStateFile(path, { format: 1, files })
  return path
}

export function readArchive(file: string): MachineCode {
  return archiveSchema.parse(JSON.parse(readFileSync(file, 'utf8').replace(/^\uFEFF/, ''))).files
}

/**
 * Adds compiled versions of a state machine to a group's data directory. A version that the directory already has is
 * left unchanged.
 */
export function storeCode(dataDir: string, code: MachineCode): void {
  const directory = join(dataDir, 'machine')
  makeDirectory(directory)
  const missing = Object.entries(code).filter(([name]) => !existsSync(join(directory, name.replace(/json$/, 'mjs'))))
  for (const [name, text] of missing) writeFileSync(join(directory, name), text, { flush: true })
}

const versionOf = (file: string): number => Number(/-(\d+)\.\w+$/.exec(file)![1])

/** The file names of the bundles, oldest version first. */
export function bundlesIn(code: MachineCode): string[] {
  return Object.keys(code)
    .filter((name) => name.endsWith('.mjs'))
    .sort((a, b) => versionOf(a) - versionOf(b))
}

/**
 * Selects from `code` the files of the state machine that the group uses, as named in the group's version string
 * (`seats/2…`). The selection is needed because a data directory can also hold bundles of a machine that an operator
 * once started by mistake, and versions to which the group has not upgraded. Returns undefined if no file matches.
 */
export function codeInUse(code: MachineCode | undefined, version: string | undefined): MachineCode | undefined {
  const isUsed = (file: string): boolean => version?.startsWith(`${file.replace(/-\d+\.\w+$/, '')}/`) ?? true
  const files = Object.entries(code ?? {}).filter(([file]) => isUsed(file))
  const current = Number(/\/(\d+)/.exec(version ?? '')?.[1])
  // A server that has never stored the current version has it within a newer module.
  const newest = Math.min(...files.map(([file]) => versionOf(file)).filter((each) => each >= current))
  return files.length === 0 ? undefined : Object.fromEntries(files.filter(([file]) => versionOf(file) <= newest))
}
