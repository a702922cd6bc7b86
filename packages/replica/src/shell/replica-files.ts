// The entries of a data directory that hold a replica's data.
import { GROUPS_DIR } from './groups/group-file.ts'
import { isStoreFile } from './store/open-store.ts'
import { SET_ASIDE_DIR } from './store/set-aside.ts'
import { TIME_FILE } from './store/time/time-notes.ts'
import { TIMELINE_FILE } from './store/time/timeline-file.ts'

/**
 * Whether an entry of a data directory holds data of one of the replica's groups. Certificates, logs and code do not.
 */
export function isReplicaFile(name: string): boolean {
  return isStoreFile(name) || [TIME_FILE, TIMELINE_FILE, GROUPS_DIR, SET_ASIDE_DIR].includes(name)
}
