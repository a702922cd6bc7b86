// The register of a config server on disk (PROTOCOL 1, 7): the promised ballot and the accepted values, each with a
// checksum. A corrupt register is rejected, because an acceptor that forgets a promise could allow two leaders.
import { crc32 } from 'node:zlib'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { acceptedSchema, ballotSchema, configStateSchema, readU32, writeU32 } from '@coppice/protocol'
import type { Accepted, ConfigState, NodeId, StoreId } from '@coppice/protocol'
import { randomId } from '@coppice/runtime'
import {
  hasStore,
  loadLmdb,
  SpaceWait,
  STORE_NAMES,
  StartupError,
  lockDataDir,
  openLmdb,
} from '@coppice/runtime/server'
import type { DataDirLock, Lmdb, LmdbTable } from '@coppice/runtime/server'
import * as z from 'zod/mini'
import { ZERO_BALLOT } from '../core/register/ballot.ts'
import type { RecoveredRegister, RegisterWrite } from '../core/io.ts'
import { registerDir } from './register-dir.ts'

const FORMAT_VERSION = 1
/** The one table of a register. */
export const TABLE = 'register'
const KEY_FORMAT = 'format'
const KEY_PROMISED = 'promised'
const ACCEPTED_PREFIX = 'accepted/'
/**
 * Stores keep the fields that 0.7.0, 0.9.0 and 0.10.0 added in records of their own. Such a record counts only while it has
 * the version of the accepted value.
 */
const SIZE_PREFIX = 'size/'
const PLACEMENT_PREFIX = 'placement/'
const ROLES_PREFIX = 'roles/'
const ADDED_RECORDS: readonly (readonly [string, Schema<Pick<ConfigState, 'version'>>])[] = [
  [SIZE_PREFIX, z.pick(configStateSchema, { version: true, size: true, followsSize: true })],
  [PLACEMENT_PREFIX, z.pick(configStateSchema, { version: true, preferred: true, standbys: true, nonVoting: true })],
  [ROLES_PREFIX, z.pick(configStateSchema, { version: true, vacantStandbys: true, promoted: true, demoted: true })],
]

/** The first record of every register, which identifies its server and store. */
interface Format {
  readonly kind: 'configsvc'
  readonly version: number
  readonly id: NodeId
  readonly storeId: StoreId
}

/** The register on disk. */
export interface RegisterStore {
  readonly recovered: RecoveredRegister
  /** Called once when a commit failed: the process must stop. Set by the host. */
  onFailed: (reason: string) => void
  /** From now on, a write that the disk refuses for lack of space waits, instead of failing the store. */
  outlastFullDisk?(warn: (message: string) => void): void
  /** Makes `writes` durable in the order of the calls, then calls `durable`. */
  write(writes: readonly RegisterWrite[], durable: () => void): void
  /** Waits for queued writes and closes. */
  close(): Promise<void>
  /** Simulates a crash: writes that are not durable yet may be lost, and no more callbacks run. */
  abandon(): Promise<void>
}

/**
 * Locks the directory, opens its register and verifies every record. An empty directory is initialized with a new
 * storeId. Rejects with a StartupError that gives the reason.
 */
export async function openRegisterStore(dir: string, id: NodeId): Promise<RegisterStore> {
  await loadLmdb()
  const lock = await lockDataDir(dir, `config server ${id}`, (name) => join(dir, name) === registerDir(dir))
  try {
    const path = registerDir(dir)
    if (!existsSync(path) && hasStore(dir, 'replica'))
      throw unusable(
        `data directory ${dir} holds a replica's store (${STORE_NAMES.replica}); give this config server a directory of its own`,
      )
    let store: RegisterStore | undefined
    const { promise: failed, reject: refuse } = Promise.withResolvers<never>()
    // Once the store is open, it reports failures through `onFailed`.
    failed.catch(() => undefined)
    const onFailure = (reason: string): void => {
      refuse(unusable(`store ${path} cannot be opened: ${reason}`))
      store?.onFailed(reason)
    }
    const space = new SpaceWait()
    const retry = (transact: () => Promise<void>): Promise<void> => space.retry(path, transact)
    const db = openLmdb(path, { tables: [TABLE], onFailure, retry, remedy: REMEDY })
    lock.watchFiles(() => [db.file])
    lock.onLost = (reason) => store?.onFailed(reason)
    try {
      store = await Promise.race([openIn(db, lock, space, path, id), failed])
      return store
    } catch (error) {
      await db.close()
      throw error
    }
  } catch (error) {
    lock.release()
    throw error
  }
}

async function openIn(db: Lmdb, lock: DataDirLock, space: SpaceWait, path: string, id: NodeId): Promise<RegisterStore> {
  const table = db.table(TABLE)
  let recovered = readAll(table, path, id)
  if (recovered === undefined) {
    if (db.wasWritten)
      throw unusable(`store ${path} is damaged: the file is empty, although data was written to it. ${REMEDY}`)
    recovered = { storeId: randomId(), promised: ZERO_BALLOT, accepted: [] }
    const format: Format = { kind: 'configsvc', version: FORMAT_VERSION, id, storeId: recovered.storeId }
    await new Promise<void>((durable) => db.commit(() => table.put(KEY_FORMAT, sealed(format)), durable))
  }
  let abandoned = false
  const close = async (): Promise<void> => {
    space.end()
    await db.close()
    lock.release()
  }
  return {
    recovered,
    onFailed: () => undefined,
    outlastFullDisk: (warn) => space.begin(warn),
    write: (writes, durable) => {
      // The writes are encoded now, because the core's state may change before the transaction runs.
      const puts = writes.flatMap(entriesOf)
      const put = (): void => {
        if (!abandoned) for (const [key, value] of puts) table.put(key, value)
      }
      db.commit(put, () => {
        if (!abandoned) durable()
      })
    },
    close,
    abandon: () => {
      abandoned = true
      return close()
    },
  }
}

/** Like `recover`, but converts lmdb's own corruption errors into a StartupError. */
export function readAll(table: LmdbTable, path: string, id: NodeId | undefined): RecoveredRegister | undefined {
  try {
    return recover(table, path, id)
  } catch (error) {
    if (error instanceof StartupError) throw error
    throw unusable(`store ${path} is damaged: ${(error as Error).message}. ${REMEDY}`)
  }
}

/**
 * Reads the register, or returns undefined if the store was never initialized. If `id` is given, the store must belong
 * to that server.
 */
function recover(table: LmdbTable, path: string, id: NodeId | undefined): RecoveredRegister | undefined {
  const entries = [...table.range()]
  if (entries.length === 0) return undefined
  const format = open(table.get(KEY_FORMAT), path, KEY_FORMAT) as Format
  if (format.kind !== 'configsvc' || format.version !== FORMAT_VERSION) {
    throw unusable(`store ${path} has an unsupported format (${format.kind}, version ${format.version})`)
  }
  // A store must not be used under another server's id, because its promises were made under the original id.
  if (id !== undefined && format.id !== id)
    throw unusable(`store ${path} belongs to config server ${format.id}, not to ${id}`)
  const promised = table.get(KEY_PROMISED)
  const accepted: Accepted[] = []
  for (const { key, value } of entries) {
    const name = String(key)
    if (!name.startsWith(ACCEPTED_PREFIX)) continue
    const a = read(value, acceptedSchema, path, name)
    if (name !== ACCEPTED_PREFIX + a.value.group)
      throw unusable(`store ${path} is damaged: ${name} holds group ${a.value.group}`)
    for (const [prefix, schema] of ADDED_RECORDS) {
      const stored = table.get(prefix + a.value.group)
      const record = stored === undefined ? undefined : read(stored, schema, path, prefix + a.value.group)
      if (record?.version === a.value.version) Object.assign(a.value, record)
    }
    accepted.push(a)
  }
  return {
    storeId: format.storeId,
    promised: promised === undefined ? ZERO_BALLOT : read(promised, ballotSchema, path, KEY_PROMISED),
    accepted,
  }
}

/** The keys and values of a write, which must be stored in one transaction. */
export function entriesOf(write: RegisterWrite): [string, Uint8Array][] {
  if (write.kind === 'promised') return [[KEY_PROMISED, sealed(write.ballot)]]
  const { size, followsSize, preferred, standbys, nonVoting, vacantStandbys, promoted, demoted, ...value } =
    write.accepted.value
  return [
    [ACCEPTED_PREFIX + write.group, sealed({ ...write.accepted, value })],
    [SIZE_PREFIX + write.group, sealed({ version: value.version, size, followsSize })],
    [PLACEMENT_PREFIX + write.group, sealed({ version: value.version, preferred, standbys, nonVoting })],
    [ROLES_PREFIX + write.group, sealed({ version: value.version, vacantStandbys, promoted, demoted })],
  ]
}

/** Encodes a value as u32 CRC · JSON, because lmdb keeps no checksums of its own. */
function sealed(value: object): Uint8Array {
  const json = Buffer.from(JSON.stringify(value), 'utf8')
  const bytes = new Uint8Array(4 + json.length)
  writeU32(bytes, 0, crc32(json))
  bytes.set(json, 4)
  return bytes
}

/** The part of a zod schema that is needed here. */
interface Schema<T> {
  safeParse(value: unknown): { success: true; data: T } | { success: false; error: { message: string } }
}

function read<T>(bytes: Uint8Array | undefined, schema: Schema<T>, path: string, key: string): T {
  const parsed = schema.safeParse(open(bytes, path, key))
  if (!parsed.success) throw unusable(`store ${path} cannot be read: ${key}: ${parsed.error.message}`)
  return parsed.data
}

function open(bytes: Uint8Array | undefined, path: string, key: string): unknown {
  if (bytes === undefined) throw unusable(`store ${path} is damaged: ${key} is missing. ${REMEDY}`)
  if (bytes.length < 4 || crc32(bytes.subarray(4)) !== readU32(bytes, 0)) {
    throw unusable(`store ${path} is damaged: the checksum of ${key} is wrong. ${REMEDY}`)
  }
  return JSON.parse(Buffer.from(bytes.subarray(4)).toString('utf8'))
}

/** The advice that is appended to errors about a corrupt register. */
export const REMEDY =
  'This server cannot vote with a damaged store. The other config servers keep working as long as they have a quorum; replace this one ' +
  '("coppice configsvc replace")'

function unusable(message: string): StartupError {
  return new StartupError('STORE_UNUSABLE', message)
}
