// Durable files and their lock, without the network code of the main entry. This is not a public API.
export { lockForReading } from '../disk/data-dir-lock.ts'
export { replaceFile, replaceFileInBatch } from '../disk/replace-file.ts'
export { syncDirectory } from '../disk/sync-directory.ts'
export { explainNoSpace } from '../disk/no-space.ts'
