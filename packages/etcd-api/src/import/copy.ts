// Copies the keys and leases of a running etcd cluster, as they are at one revision, into an empty group.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, MAX_KEY_BYTES, type ErrorCode, type Outcome } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { EtcdStatus, OP_ETCD_BEGIN_IMPORT, OP_ETCD_COMPACT, OP_ETCD_GRANT } from '@coppice/vkv/etcd'
import { OP_ETCD_KEEP_ALIVE, OP_ETCD_TXN, type KeyValue, type RequestOp } from '@coppice/vkv/etcd'
import { Code, EtcdError } from '../errors.ts'
import { asBuffer } from '../schema/fields.ts'
import * as pb from '../schema/kv.ts'
import { putOf } from '../services/queue.ts'
import { Store } from '../store/store.ts'
import { prepareUsers } from './copy-users.ts'
import { SourceClient } from './source.ts'
import type { EtcdImport, EtcdSource, UsersTarget } from './types.ts'

/**
 * The gap between the copied revision of the source and the group's first revision after the import. A client may have
 * seen later revisions at the source. Because of the gap, such a client gets a "compacted" error and lists the keys
 * again, instead of silently missing events.
 */
const REVISION_GAP = 1_000_000_000
/**
 * The number of keys in the first page that is read from etcd. Later pages grow as long as they stay below PAGE_BYTES.
 * Large pages are cheaper, because etcd counts all remaining keys of the range for every page.
 */
const FIRST_PAGE_KEYS = 64
const MAX_PAGE_KEYS = 1_024
const PAGE_BYTES = 8 * 1024 * 1024
const BATCH_BYTES = 1024 * 1024
const CONCURRENT_LEASES = 64
const CHECKED_PAGE_KEYS = 16_384
const ALL = Uint8Array.of(0)

const CODES_OF_ETCD: Readonly<Record<number, ErrorCode>> = {
  [Code.INVALID_ARGUMENT]: 'INVALID_ARGUMENT',
  [Code.FAILED_PRECONDITION]: 'INVALID_ARGUMENT',
  [Code.PERMISSION_DENIED]: 'UNAUTHORIZED',
  [Code.UNAUTHENTICATED]: 'UNAUTHORIZED',
}

export async function copyFromEtcd(clerk: ClerkLike, from: EtcdSource, target?: UsersTarget): Promise<EtcdImport> {
  const source = await SourceClient.connect(from)
  try {
    return await copy(source, new Store(clerk), from, target)
  } catch (error) {
    throw error instanceof CoppiceError ? error : importError(error, '', 'not-applied')
  } finally {
    source.close()
  }
}

async function copy(source: SourceClient, store: Store, from: EtcdSource, target?: UsersTarget): Promise<EtcdImport> {
  const range = (fields: { key: Uint8Array; revision?: number; limit: number }) =>
    source.call('KV/Range', pb.RangeRequest, pb.RangeResponse, { rangeEnd: ALL, ...fields })
  let page = await range({ key: ALL, limit: FIRST_PAGE_KEYS })
  const sourceRevision = page.header!.revision
  if (target?.beforeProtectedCopy !== undefined && (await source.isProtected())) await target.beforeProtectedCopy()
  await checkKeys(source, sourceRevision)
  const copyUsers = await prepareUsers(source, target, from.user)
  const sourceRequiresCertificate = await source.requiresCertificate()
  await store.prepare(true)
  await store.write({ kind: OP_ETCD_BEGIN_IMPORT, revision: sourceRevision + REVISION_GAP })
  // The users follow the check that the group is empty, so that an import into the wrong cluster grants no access.
  const users = await copyUsers()
  const leases = new CopiedLeases(source, store)
  let keys = 0
  try {
    await leases.copyAll()
    for (;;) {
      // Skip the keys of leases that have expired since the copied revision, because the source has deleted those keys
      // too.
      const kvs = page.kvs.filter(({ lease }) => lease === 0n || leases.has(lease))
      for (const success of batchesOf(kvs)) {
        await leases.renewDue()
        await store.write({ kind: OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } })
        keys += success.length
      }
      if (!page.more) break
      const bytes = page.kvs.reduce((sum, { value }) => sum + value.length, 1)
      const limit = Math.max(1, Math.min(MAX_PAGE_KEYS, Math.floor((PAGE_BYTES * page.kvs.length) / bytes)))
      page = await range({ key: Buffer.concat([page.kvs.at(-1)!.key, ALL]), revision: sourceRevision, limit })
    }
  } catch (error) {
    const advice = keys === 0 ? '' : `. The group holds ${keys} of the keys: delete them before you import again`
    throw importError(error, advice, keys === 0 ? 'not-applied' : 'unknown')
  }
  await leases.renewDue()
  // Compact the history that the import has produced. That history is of no use to a watcher, because its events carry
  // the revisions of the source cluster.
  const { revision } = await store.status()
  await store.write({ kind: OP_ETCD_COMPACT, revision }, EtcdStatus.COMPACTED)
  const laterRevisions = (await range({ key: ALL, limit: 1 })).header!.revision - sourceRevision
  return { keys, leases: leases.count, sourceRevision, laterRevisions, revision, sourceRequiresCertificate, ...users }
}

/** Checks, before anything is copied, that no key of the source is too long for the group. Throws if one is. */
async function checkKeys(source: SourceClient, revision: number): Promise<void> {
  for (let key: Uint8Array = ALL; ;) {
    const request = { key, rangeEnd: ALL, revision, keysOnly: true, limit: CHECKED_PAGE_KEYS }
    const { kvs, more } = await source.call('KV/Range', pb.RangeRequest, pb.RangeResponse, request)
    const long = kvs.find((kv) => kv.key.length > MAX_KEY_BYTES)?.key
    if (long !== undefined) {
      const start = JSON.stringify(asBuffer(long).toString('utf8', 0, 64))
      const problem = `the key that begins with ${start} has ${long.length} bytes, above the limit of ${MAX_KEY_BYTES}`
      const message = `${problem}. Nothing was copied: delete or rename the key in etcd, and import again`
      throw new CoppiceError(message, { code: 'TOO_LARGE', outcome: 'not-applied' })
    }
    if (!more) return
    key = Buffer.concat([kvs.at(-1)!.key, ALL])
  }
}

/** Turns an error of etcd, of its connection or of the group into the error type of the SDK. */
function importError(cause: unknown, advice: string, outcome: Outcome): CoppiceError {
  const ofEtcd = cause instanceof EtcdError ? CODES_OF_ETCD[cause.code] : undefined
  const code = cause instanceof CoppiceError ? cause.code : (ofEtcd ?? 'UNAVAILABLE')
  return new CoppiceError(`${(cause as Error).message}${advice}`, { code, outcome, cause })
}

function* batchesOf(kvs: readonly KeyValue[]): Generator<RequestOp[]> {
  let batch: RequestOp[] = []
  let bytes = 0
  for (const { key, value, lease, ...imported } of kvs) {
    batch.push({ requestPut: putOf(key, { value, lease, imported }) })
    bytes += key.length + value.length
    if (bytes < BATCH_BYTES) continue
    yield batch
    ;[batch, bytes] = [[], 0]
  }
  if (batch.length > 0) yield batch
}

/** Each copied lease starts with its full TTL, as after a restart of etcd, and is kept alive while the import runs. */
class CopiedLeases {
  readonly #source: SourceClient
  readonly #store: Store
  readonly #leases = new Map<bigint, { readonly ttlMs: number; renewedAt: number }>()

  constructor(source: SourceClient, store: Store) {
    this.#source = source
    this.#store = store
  }

  get count(): number {
    return this.#leases.size
  }

  has(id: bigint): boolean {
    return this.#leases.has(id)
  }

  async copyAll(): Promise<void> {
    const { leases } = await this.#source.call('Lease/LeaseLeases', pb.Empty, pb.LeaseLeasesResponse, {})
    for (let at = 0; at < leases.length; at += CONCURRENT_LEASES) {
      await Promise.all(leases.slice(at, at + CONCURRENT_LEASES).map(({ id }) => this.#copy(id)))
      await this.renewDue()
    }
  }

  /** Renews the leases that have used a quarter of their TTL. */
  async renewDue(): Promise<void> {
    const now = monotonicMs()
    const due = [...this.#leases].filter(([, { ttlMs, renewedAt }]) => now - renewedAt > ttlMs / 4)
    for (const [, lease] of due) lease.renewedAt = now
    await Promise.all(due.map(([id]) => this.#store.write({ kind: OP_ETCD_KEEP_ALIVE, id })))
  }

  async #copy(id: bigint): Promise<void> {
    const types = [pb.LeaseTimeToLiveRequest, pb.LeaseTimeToLiveResponse] as const
    const { grantedTtl } = await this.#source.call('Lease/LeaseTimeToLive', ...types, { id })
    if (grantedTtl <= 0) return
    const renewedAt = monotonicMs()
    // The lease may already exist, if an earlier import has failed.
    const { status } = await this.#store.write(
      { kind: OP_ETCD_GRANT, id, ttlSeconds: grantedTtl },
      EtcdStatus.LEASE_EXISTS,
    )
    this.#leases.set(id, { ttlMs: grantedTtl * 1_000, renewedAt: status === EtcdStatus.OK ? renewedAt : -Infinity })
  }
}
