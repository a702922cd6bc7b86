// Durable files and their lock, without the network code of the main entry. This is not a public API.
export { lockForReading } from '../disk/data-dir-lock.js'
export { replaceFile, replaceFileInBatch } from '../disk/replace-file.js'
export { syncDirectory } from '../disk/sync-directory.js'
export { explainNoSpace } from '../disk/no-space.js'
