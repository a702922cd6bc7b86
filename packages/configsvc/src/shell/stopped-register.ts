// Reads and creates the register of a config server that is not running, for restores and recoveries (PROTOCOL P8).
import { existsSync } from 'node:fs'
import type { ConfigState, NodeId } from '@coppice/protocol'
import { lockForReading } from '@coppice/runtime/internal/files'
import { loadLmdb, openLmdb } from '@coppice/runtime/server'
import type { RegisterWrite } from '../core/io.ts'
import { foundingRegister, type Founding } from '../core/register/founding.ts'
import { openRegisterStore, readAll, REMEDY, TABLE } from './register-store.ts'
import { registerDir } from './register-dir.ts'

/** The content of a stopped config server's register: the newest accepted value of each group, and the server's id. */
export interface StoppedRegister {
  /** The config server's id, or undefined if no accepted value lists this server's store. */
  readonly id: NodeId | undefined
  readonly values: readonly ConfigState[]
}

/**
 * Reads the register of a stopped config server, and writes nothing. Returns undefined if the directory has no register. Rejects with a
 * StartupError if the directory is in use or the register is corrupt.
 */
export async function readStoppedRegister(dir: string): Promise<StoppedRegister | undefined> {
  const path = registerDir(dir)
  if (!existsSync(path)) return undefined
  await loadLmdb()
  const lock = await lockForReading(dir)
  try {
    const lmdb = openLmdb(path, { isReadOnly: true, remedy: REMEDY })
    try {
      const register = readAll(lmdb.table(TABLE), path, undefined)
      const values = register?.accepted.map(({ value }) => value) ?? []
      const own = values.flatMap((value) => value.configServers).find(({ storeId }) => storeId === register?.storeId)
      return { id: own?.id, values }
    } finally {
      await lmdb.close()
    }
  } finally {
    lock.release()
  }
}

/** Creates the register of a rebuilt cluster in a directory that has none, and resolves when it is durable. */
export async function foundRegister(
  dir: string,
  server: { readonly id: NodeId; readonly address: string },
  founding: Omit<Founding, 'configServer'>,
): Promise<void> {
  const store = await openRegisterStore(dir, server.id)
  try {
    if (store.recovered.accepted.length > 0) throw new RangeError(`${dir} already holds the data of a config server`)
    const configServer = { id: server.id, storeId: store.recovered.storeId, address: server.address }
    const { promised, accepted } = foundingRegister({ ...founding, configServer })
    const writes: RegisterWrite[] = [
      { kind: 'promised', ballot: promised },
      ...accepted.map((each) => ({ kind: 'accepted' as const, group: each.value.group, accepted: each })),
    ]
    await new Promise<void>((resolve, reject) => {
      store.onFailed = (reason) => reject(new Error(reason))
      store.write(writes, resolve)
    })
  } finally {
    await store.close()
  }
}
