// Builds `openWorkspace` from the storage of a platform.
import type { StoreSource } from './store/connection.ts'
import { CopiesError } from './copies-error.ts'
import type { CopyPorts, CopyStorage } from './ports.ts'
import { Workspace, type WorkspaceOptions } from './workspace.ts'

/** Options of `openWorkspace`. */
export interface OpenWorkspaceOptions extends WorkspaceOptions {
  /**
   * A directory that only this workspace uses or, in a browser, a name within the page's origin. Do not copy the
   * directory to another host or restore it from a backup, because the edits in it would be merged a second time.
   */
  readonly dir: string
}

/**
 * Opens a workspace. `db` is a connected client of @coppice/vkv, or a function that connects one when it
 * is first needed. The workspace closes the connections that it has opened.
 */
export type OpenWorkspace = (db: StoreSource, options: OpenWorkspaceOptions) => Promise<Workspace>

export function workspaceOpener(
  storageOf: (dir: string) => Promise<CopyStorage>,
  platform: Omit<CopyPorts, 'storage'>,
): OpenWorkspace {
  return async (db, { dir, ...options }) => {
    if (typeof dir !== 'string' || dir === '')
      throw new CopiesError('INVALID_ARGUMENT', 'openWorkspace: dir must be a string that is not empty')
    const storage = await storageOf(dir)
    try {
      return await Workspace.open(db, { ...platform, storage }, options)
    } catch (error) {
      await storage.close()
      throw error
    }
  }
}
