// DATA/groups/NAME/group.json holds the settings of an additional group that this server hosts. The group's store is in
// the same directory. A removed group's data is only moved aside.
import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { groupSpecIn, isName, textOfGroupSpec, type GroupName, type GroupSpec } from '@coppice/protocol'
import { makeDirectory, wallMs } from '@coppice/runtime'
import { noSpaceCodeOf, StartupError } from '@coppice/runtime/server'
import { replaceFile } from '@coppice/runtime/internal/files'

export const GROUPS_DIR = 'groups'
const REMOVED_DIR = 'removed-groups'
const GROUP_FILE = 'group.json'

/** The data directory of an additional group. */
export function directoryOf(dataDir: string, group: GroupName): string {
  return join(dataDir, GROUPS_DIR, group)
}

/** The additional groups in a replica's data directory, sorted by name. */
export function groupsIn(dataDir: string): readonly GroupName[] {
  const dir = join(dataDir, GROUPS_DIR)
  const names = existsSync(dir) ? readdirSync(dir).filter(isName).sort() : []
  // A directory without the file was being created when the process exited.
  return names.filter((name) => existsSync(join(dir, name, GROUP_FILE)))
}

/** Reads a group's spec. Throws a StartupError if the file is invalid. */
export function readGroup(dataDir: string, group: GroupName): GroupSpec {
  const path = join(directoryOf(dataDir, group), GROUP_FILE)
  try {
    return groupSpecIn(readFileSync(path, 'utf8'))
  } catch (error) {
    throw new StartupError('STORE_UNUSABLE', `${path} is damaged: ${(error as Error).message}`)
  }
}

/** Stores a group's spec. The server hosts the group from the moment this file exists. */
export function writeGroup(dataDir: string, group: GroupName, spec: GroupSpec): void {
  const dir = directoryOf(dataDir, group)
  makeDirectory(dir)
  replaceFile(join(dir, GROUP_FILE), textOfGroupSpec(spec))
}

/** Removes the files that were created while checking whether a group could be hosted here. */
export function clearUnborn(dataDir: string, group: GroupName): void {
  const dir = directoryOf(dataDir, group)
  if (!existsSync(join(dir, GROUP_FILE))) rmSync(dir, { recursive: true, force: true })
}

/** Moves a group's data aside, and returns its new location. */
export function putAside(dataDir: string, group: GroupName): string {
  const at = new Date(wallMs()).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const moveTo = (base: string, n = 0): string => {
    const path = n === 0 ? base : `${base}-${n}`
    if (existsSync(path)) return moveTo(base, n + 1)
    renameSync(directoryOf(dataDir, group), path)
    return path
  }
  try {
    makeDirectory(join(dataDir, REMOVED_DIR))
    return moveTo(join(dataDir, REMOVED_DIR, `${group}-${at}`))
  } catch (error) {
    if (noSpaceCodeOf(error) === undefined) throw error
    // A new directory needs a block or an inode, and another name does not. No group can have this name.
    return moveTo(`${directoryOf(dataDir, group)}@removed-${at}`)
  }
}
