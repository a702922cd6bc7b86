// Durable files, without the network code of the main entry. This is not a public API.
export { replaceFile, replaceFileInBatch } from '../disk/replace-file.js'
export { syncDirectory } from '../disk/sync-directory.js'
