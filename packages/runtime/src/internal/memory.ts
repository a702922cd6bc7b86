// A disk in memory, for the simulator and for embedded clusters. This is not a public API.
export { MemoryDisk } from '../disk/memory/memory-disk.ts'
export { INSTANT, MemoryFiles, type DiskCall, type DiskTiming } from '../disk/memory/memory-files.ts'
export { MemoryLmdb } from '../disk/memory/memory-lmdb.ts'
