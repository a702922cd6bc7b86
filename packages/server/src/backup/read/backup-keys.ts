// Loads one group of a backup file, and lists its keys.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MAX_PAGE_BYTES } from '@coppice/protocol'
import { loadChanges, type GroupSection } from '@coppice/replica/server'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine, type Mergeable } from '@coppice/vkv/core'
import type { KeyRecord } from '@coppice/vkv/internal'
import { missingInState, type MissingItem } from './missing-keys.ts'

/** `work` receives the keys with the prefix in byte order, the queues with it, and what the backup lacks of them. */
export async function withKeysOfBackup<T>(
  { head, bytes }: GroupSection,
  prefix: Buffer,
  mergeables: readonly Mergeable[] | undefined,
  work: (
    pages: AsyncIterable<readonly KeyRecord[]>,
    queues: readonly Uint8Array[],
    lost: readonly MissingItem[],
  ) => Promise<T>,
): Promise<T> {
  const hasPrefix = (key: Uint8Array): boolean => prefix.equals(key.subarray(0, prefix.length))
  const machine = new KvMachine(nodeBytes, mergeables)
  async function* pages(originMs: number): AsyncGenerator<KeyRecord[]> {
    for (let [start, isBehind] = [prefix as Uint8Array, false]; ; isBehind = true) {
      const page: KeyRecord[] = []
      let size = 0
      machine.keys.scan(start, 0, start.length, isBehind, (handle) => {
        if (!hasPrefix(machine.keys.keyOf(handle))) return false
        const record = machine.recordOf(handle, originMs)
        page.push(record)
        size += record.key.length + record.value.length
        return size < MAX_PAGE_BYTES
      })
      if (page.length === 0) return
      start = page.at(-1)!.key
      yield page.filter(({ ttlMs }) => ttlMs !== 0)
    }
  }
  // Large values stay in files, as on a server.
  const scratch = await mkdtemp(join(tmpdir(), 'coppice-export-'))
  try {
    const { loss, originMs, close } = await loadChanges({ backup: () => bytes }, machine, Infinity, scratch)
    const lost = missingInState(head.group, { ...loss, keys: loss.keys.filter(hasPrefix) })
    return await work(pages(originMs), machine.queueNames(prefix), lost).finally(close)
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}
