// Ensures that only one process uses a data directory (PROTOCOL 7), because lmdb alone would let two processes write to
// one environment. The kernel holds the lock and releases it when the process exits for any reason, so the lock never
// goes stale and needs no liveness check. The mechanism depends on the system:
// - Linux: a socket in the directory (socket-lock.ts), which works across containers. In addition, an abstract socket
// (abstract-lock.ts), which needs no disk space. It is named after the directory's
// device and inode, which are the same for every path to the directory.
export { lockDataDir } from '@coppice/runtime/lock'
export type { DataDirLock, OpenFile } from '@coppice/runtime/lock'
