// Helpers for the other packages of this repository. This entry point is not part of the public API.
export { withProgress } from '../shell/backup/read-backup.ts'
export type { LostValue } from '../shell/backup/blocks.ts'
export type { Loss } from '../shell/backup/salvage.ts'
