// The store without the server around it, for the simulator and for embedded clusters. This is not a public API.
export type { DiskStore } from '../shell/store/disk-store.ts'
export { executeJournal } from '../shell/store/journal/execute-journal.ts'
export { openStoreOn } from '../shell/store/open-store.ts'
export { SET_ASIDE_DIR } from '../shell/store/set-aside.ts'
export { SYSTEM_PORTS, type FileSizes, type StorePorts } from '../shell/store/store-ports.ts'
