// The code of a user's state machine as it comes out of a backup file: the stored bundles of all its versions, in one
// file named GROUP.machine. A server uses the archive when it does not have the machine's source.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { machineCodeSchema, type GroupName, type MachineCode } from '@coppice/protocol'
import { makeDirectory } from '@coppice/runtime'
import { z } from 'zod'
import { writeStateFile } from '../base/state-file.js'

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

/** Adds bundles to a group's data directory. A bundle that the server has already run stays as it is. */
export function storeCode(dataDir: string, code: MachineCode): void {
  const directory = join(dataDir, 'machine')
  makeDirectory(directory)
  const missing = Object.entries(code).filter(([name]) => !existsSync(join(directory, name.replace(/json$/, 'mjs'))))
  for (const [name, text] of missing) writeFileSync(join(directory, name), text, { flush: true })
}

/** The file names of the bundles, oldest version first. */
export function bundlesIn(code: MachineCode): string[] {
  const versionOf = (name: string): number => Number(/-(\d+)\.mjs$/.exec(name)![1])
  return Object.keys(code)
    .filter((name) => name.endsWith('.mjs'))
    .sort((a, b) => versionOf(a) - versionOf(b))
}

/**
 * The files of the machine that a group uses, by the group's version string (`seats/2…`). A data directory can also
 * hold bundles of a machine that an operator named by mistake. Undefined means that there are none.
 */
export function codeInUse(code: MachineCode | undefined, version: string | undefined): MachineCode | undefined {
  const isUsed = (file: string): boolean => version?.startsWith(`${file.replace(/-\d+\.\w+$/, '')}/`) ?? true
  const files = Object.entries(code ?? {}).filter(([file]) => isUsed(file))
  return files.length === 0 ? undefined : Object.fromEntries(files)
}
