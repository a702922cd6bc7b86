// Small but valid backup files, for the tests of backup locations.
import { buffer } from 'node:stream/consumers'
import { encodeBackupFile } from '@coppice/replica/server'
import type { BackupContent } from '@coppice/server/internal/backup'
import * as blocks from '../../../../packages/replica/src/shell/backup/blocks.ts'

export interface FileFacts extends BackupContent {
  readonly atMs: number
  readonly addresses?: readonly string[]
  readonly ca?: readonly string[]
}

/** The name that releases 0.2.0 and 0.3.0 gave to a scheduled file. */
export const releasedName = (atMs: number): string =>
  `main-${new Date(atMs).toISOString().slice(0, 19).replaceAll(':', '-')}Z.backup`

/** One group as a file of format 1, which is what 0.2.0 wrote. */
export function groupBytes(group: string, { cluster, epoch, index, atMs }: FileFacts): Buffer {
  const snapshot = { snapshotId: 's', index, lineage: [], chunks: 0, totalBytes: 0, digest: 'vkv/7' }
  const takenAt = new Date(atMs).toISOString()
  const head = { cluster, group, from: 'r1', epoch, takenAt, index, committed: true, version: 'vkv/7', lineage: [] }
  const content = Buffer.from(JSON.stringify({ ...head, snapshot }))
  return Buffer.concat([
    blocks.firstLine(),
    blocks.encodeBlock({ kind: blocks.BLOCK_HEAD, number: 0, content }),
    blocks.jsonBlock(blocks.BLOCK_END, 1, { blocks: 1, bytes: content.length }),
  ])
}

/** A cluster with the groups `main` and `orders`. A partial file lacks `orders`. */
export function clusterBytes(facts: FileFacts): Promise<Buffer> {
  const { cluster, hasCaKey, isPartial, addresses = [], ca = ['first'] } = facts
  const manifest = {
    groups: isPartial ? ['main'] : ['main', 'orders'],
    omitted: isPartial ? [{ group: 'orders', reason: 'no replica answers' }] : [],
    ...{ removedGroups: [], configServers: [], ca: [...ca] },
    addresses: { configServers: [...addresses], replicas: [] },
    authority: hasCaKey ? { key: `key of ${cluster}`, certificates: ca.join(), leftOut: [] } : undefined,
  }
  async function* bytesOf(group: string): AsyncGenerator<Uint8Array> {
    yield groupBytes(group, facts)
  }
  return buffer(encodeBackupFile(manifest, (group) => ({ settings: {}, bytes: bytesOf(group) })))
}
