// Backups as files: whole ones are read back, and no other is ever taken for one.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  encodeBackupFile,
  openBackupFile,
  openReplicaStore,
  packBackup,
  readBackup,
  restoreReplica,
} from '@coppice/replica/server'
import { startReplica } from '@coppice/server/replica'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import fc from '../../../kit/seeded-fast-check.ts'
import { successorId } from '../../../../packages/protocol/src/identity/cluster-id.ts'
import { firstIndexAbove, foundingTime } from '../../../../packages/replica/src/core/storage/restored.ts'
import { BLOCK_HEAD, encodeBlock, firstLine } from '../../../../packages/replica/src/shell/backup/blocks.ts'
import { takeBackup } from '../../../../packages/replica/src/shell/backup/take-backup.ts'
import { pause } from '../../../kit/index.mjs'
import { chunkOf, freshDir, headerOf, openStore, recordOf, readBackupHead, type TestStore } from '../support/stores.ts'

const RECORDS = 20
const point = { takenAt: '2026-12-21T05:00:00.000Z', index: RECORDS + 1, committed: true, version: 'vkv/3' }
const machine = (bytes: ConstructorParameters<typeof KvMachine>[0]) => new KvMachine(bytes)

/** A store whose records change nothing. */
async function filled(dir = freshDir()): Promise<TestStore> {
  const t = await openStore(dir)
  const lineage = [
    [0, 0],
    [1, 1],
  ] as const
  await t.write({ kind: 'meta', meta: { ...t.store.meta, clusterId: 'old', epoch: 1, start: 1, lineage } })
  for (let i = 1; i <= RECORDS; i++) await t.write(recordOf(i, 1, 1))
  return t
}

async function collected(parts: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = []
  for await (const part of parts) all.push(part)
  return Buffer.concat(all)
}

/** As a socket or a file gives it: in pieces that have nothing to do with its blocks. */
async function* inPieces(bytes: Uint8Array, length = 7): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += length) yield bytes.subarray(at, at + length)
}

async function backup(): Promise<Buffer> {
  return collected(takeBackup((await filled()).store.hold(), point))
}

const problemIn = (bytes: Uint8Array): Promise<string> =>
  readBackup(inPieces(bytes)).then(
    () => 'none',
    (error: Error) => `${error.name}: ${error.message}`,
  )

test('a backup that is read in pieces has every record in order, compressed or not', async () => {
  const plain = await backup()
  const packed = await collected(packBackup(inPieces(plain), () => ({})))
  for (const bytes of [plain, packed]) {
    const records: number[] = []
    const head = await readBackup(inPieces(bytes), () => ({ record: (record) => void records.push(record[12]!) }))
    expect(head).toMatchObject({ cluster: 'old', group: 'main', from: 'r1', epoch: 1, ...point, snapshot: null })
    expect(records).toEqual(Array.from({ length: RECORDS }, (_, i) => i + 1))
  }
  expect(await readBackupHead(inPieces(plain))).toMatchObject(point)
})

test('a backup has the chunks of its snapshot and the log after it', async () => {
  const t = await filled()
  const chunks = [new Uint8Array(9).fill(1), new Uint8Array(5).fill(2)]
  const written = chunks.map((bytes, i) => chunkOf('some', i, bytes))
  await t.write(...written, { kind: 'snapshotCommit', header: headerOf('some', 5, chunks) })
  const packed = await collected(packBackup(takeBackup(t.store.hold(), point), () => ({})))
  const found: unknown[] = []
  await readBackup(inPieces(packed), () => ({
    snapshotChunk: (_header, chunk, bytes) => void found.push([chunk, [...bytes]]),
    record: (record) => void found.push(record[12]),
  }))
  const records = Array.from({ length: RECORDS - 4 }, (_, i) => i + 5)
  expect(found).toEqual([...chunks.map((bytes, i) => [i, [...bytes]]), ...records])
})

test('a backup can hold a snapshot that is not committed, even if that is then dropped', async () => {
  const t = await filled()
  const chunk = new Uint8Array(9).fill(1)
  await t.write(chunkOf('postponed', 0, chunk))
  const held = t.store.hold(0, headerOf('postponed', RECORDS, [chunk]))
  await t.write({ kind: 'snapshotDrop', snapshotId: 'postponed' })
  const found: unknown[] = []
  await readBackup(takeBackup(held, point), () => ({
    snapshotChunk: (_header, _chunk, bytes) => void found.push([...bytes]),
    record: (record) => void found.push(record[12]),
  }))
  expect(found).toEqual([[...chunk], RECORDS])
})

test('a backup file that is truncated or changed anywhere is rejected', async () => {
  const whole = await backup()
  for (let at = 1; at < whole.length; at += 5) {
    expect(await problemIn(whole.subarray(0, at))).toMatch(/was cut off after|is not a Coppice backup/)
    const changed = Buffer.from(whole)
    changed[at]! ^= 0x10
    expect(await problemIn(changed)).toMatch(/^BackupError/)
  }
  expect(await problemIn(Buffer.concat([whole, Buffer.from('x')]))).toContain(
    'has unexpected data after the end of the backup',
  )
})

test('a file that is no backup, or has a later format, is refused with that reason', async () => {
  expect(await problemIn(Buffer.alloc(0))).toBe('BackupError: is empty')
  expect(await problemIn(Buffer.from('{"some":"thing else"}'.repeat(9)))).toBe(
    'BackupError: is not a Coppice backup file',
  )
  expect(await problemIn(Buffer.from('coppice backup 7\n and more'))).toContain(
    'format 7, but this version reads only formats 1 to 3',
  )
  const odd = encodeBlock({ kind: BLOCK_HEAD, number: 0, content: Buffer.from('{}') })
  expect(await problemIn(Buffer.concat([firstLine(), odd]))).toContain('its header is missing or invalid')
})

test('a held store is read unchanged while its snapshot is replaced and its log compacted', async () => {
  const t = await filled()
  const [old, young] = [new Uint8Array(9).fill(1), new Uint8Array(9).fill(2)]
  await t.write(chunkOf('old', 0, old), { kind: 'snapshotCommit', header: headerOf('old', 5, [old]) })
  const held = t.store.hold()
  await t.write(
    chunkOf('young', 0, young),
    { kind: 'snapshotCommit', header: headerOf('young', RECORDS, [young]) },
    { kind: 'cutPrefix', below: RECORDS },
  )
  await t.write({ kind: 'cutSuffix', from: RECORDS })
  await t.write(recordOf(RECORDS, 1, 40))
  expect([...(await held.readSnapshot(0))]).toEqual([...old])
  const { next, records } = await held.readLog(5, RECORDS + 1, 1e6)
  expect([next, records.length]).toEqual([RECORDS + 1, (RECORDS - 4) * recordOf(1, 1, 1).bytes.length])
  expect([...t.store.tables.chunks.keys()]).toHaveLength(2)
  held.release()
  await expect.poll(() => [...t.store.tables.chunks.keys()].length).toBe(1)
})

test.each([
  ['has the size of its log', { logBytes: 5 * 2 ** 20 }, 5],
  ['is from an earlier release', {}, 1],
])('a slow restore reports its progress if the header %s', async (_case, size, mib) => {
  const bytes = await collected(takeBackup((await filled()).store.hold(), { ...point, ...size }))
  async function* slowly(): AsyncGenerator<Uint8Array> {
    yield bytes.subarray(0, -100)
    await pause(1_100)
    yield bytes.subarray(-100)
  }
  const lines: string[] = []
  await restoreReplica({
    backup: slowly(),
    dataDir: freshDir(),
    id: 'r7',
    machine,
    onProgress: (line) => lines.push(line),
  })
  expect(lines[0]).toMatch(new RegExp(`^reading group main: 0 of ${mib} MiB, about \\d+ (s|min) left$`))
})

test('a restored store continues at a far higher index, records its origin and keeps no earlier change', async () => {
  const dataDir = join(freshDir(), 'r7')
  const { index } = await restoreReplica({ backup: inPieces(await backup()), dataDir, id: 'r7', machine })
  expect(index).toBeGreaterThan(2 ** 44)
  const store = await openReplicaStore(dataDir, { id: 'r7', group: 'main' })
  const { snapshot, meta } = store.hold()
  await store.close()
  expect(snapshot).toMatchObject({ index, lineage: [[0, 0]], digest: 'vkv/3' })
  expect(meta).toMatchObject({ clusterId: '', epoch: 0, restored: { cluster: 'old', index: RECORDS + 1 } })
})

test('a restore into a used directory, or from half a backup, changes nothing', async () => {
  const whole = await backup()
  const used = freshDir()
  await (await filled(used)).store.close()
  const into = (dataDir: string, bytes: Uint8Array) =>
    restoreReplica({ backup: inPieces(bytes), dataDir, id: 'r1', machine })
  await expect(into(used, whole)).rejects.toThrow('already holds the data of a replica')
  const empty = freshDir()
  await expect(into(empty, whole.subarray(0, -3))).rejects.toThrow('was cut off')
  expect(readdirSync(empty)).toEqual([])
})

test('an interrupted restore cannot be opened until it is repeated', async () => {
  const dataDir = join(freshDir(), 'r1')
  mkdirSync(dataDir)
  writeFileSync(join(dataDir, 'restoring'), '')
  const listen = { listen: '127.0.0.1:0', configServers: [], logger: undefined as never }
  const start = startReplica({ dataDir, id: 'r1', group: 'main', machine, ...listen })
  await expect(start).rejects.toThrow('repeat "coppice restore"')
  await restoreReplica({ backup: inPieces(await backup()), dataDir, id: 'r1', machine })
  expect(readdirSync(dataDir)).not.toContain('restoring')
})

test('the first index of a restore exceeds all earlier indexes, whichever backup it restores', async () => {
  const step = fc.record({ backup: fc.nat(), ms: fc.integer({ min: 10, max: 2e10 }), perMs: fc.nat(1_000) })
  // The first cluster may have been restored by an older release.
  const property = fc.property(fc.nat(63), fc.array(step, { maxLength: 30 }), (life, steps) => {
    const ends = [1_000, life * 2 ** 44 + 2 ** 40]
    let now = Date.parse('2027-03-01')
    for (const { backup, ms, perMs } of steps) {
      const first = firstIndexAbove(ends[backup % ends.length]!, now, (backup % 100) / 100)!
      expect(first).toBeGreaterThan(Math.max(...ends))
      ends.push(first + ms * perMs)
      now += ms
    }
  })
  await fc.assert(property)
})

test('with a clock that is behind, the first index of a recovery is above the log of the cluster that it replaces', () => {
  const DAY_MS = 86_400_000
  const rebuild = (replaced: string, now: number) => {
    const id = successorId(replaced, now, 0)
    return { id, first: firstIndexAbove(1_000, foundingTime(id, now), 0)! }
  }
  const now = Date.parse('2027-03-01')
  const earlier = rebuild('shop', now)
  expect(earlier.first).toBe(firstIndexAbove(1_000, now, 0))
  for (const wrong of [0, now - 10 * DAY_MS, now - 1]) {
    const { id, first } = rebuild(earlier.id, wrong)
    expect(first).toBeGreaterThan(earlier.first + 2 ** 36)
    expect(rebuild(id, now + 2 * DAY_MS).first).toBeGreaterThan(first + 2 ** 36)
  }
})

test('with a wrong clock, the first index of a restore is still far above its backup', () => {
  const first = firstIndexAbove(1_000, Date.parse('2028-03-01'), 0)!
  for (const wrong of ['1970-01-01', '2027-03-01', '2200-01-01'])
    expect(firstIndexAbove(first, Date.parse(wrong), 0)).toBeGreaterThan(first + 2 ** 40)
  expect(firstIndexAbove(Number.MAX_SAFE_INTEGER, Date.parse('2027-03-01'), 0)).toBeUndefined()
})

/** A file of format 2 with the groups `main` and `orders`. */
async function clusterFile(): Promise<Buffer> {
  const streams = new Map<string, Buffer>()
  for (const group of ['main', 'orders']) {
    const held = (await filled()).store.hold()
    const renamed = Object.create(held, { meta: { value: { ...held.meta, group } } })
    for (const method of ['readLog', 'release'] as const) renamed[method] = held[method].bind(held)
    streams.set(group, await collected(takeBackup(renamed, point)))
  }
  const addresses = { configServers: [], replicas: [] }
  const manifest = { groups: [...streams.keys()], omitted: [], removedGroups: [], configServers: [], addresses, ca: [] }
  return collected(
    encodeBackupFile(manifest, (group) => ({
      settings: { wanted: group.length },
      bytes: inPieces(streams.get(group)!),
    })),
  )
}

test('a cluster backup yields each group with its settings, even if earlier ones are skipped', async () => {
  const file = await clusterFile()
  const seen = []
  for await (const { head, settings, bytes } of (await openBackupFile(inPieces(file))).groups)
    seen.push([head.group, settings.wanted, head.group === 'orders' ? (await readBackup(bytes)).index : 'skipped'])
  expect(seen).toEqual([
    ['main', 4, 'skipped'],
    ['orders', 6, RECORDS + 1],
  ])
  expect(await readBackupHead(inPieces(file))).toMatchObject({ group: 'main' })
  const restored = await restoreReplica({
    backup: inPieces(file),
    dataDir: freshDir(),
    id: 'r1',
    group: 'orders',
    machine,
  })
  expect(restored.meta.group).toBe('orders')
})

test('a cluster backup that is truncated or changed anywhere is refused', async () => {
  const file = await clusterFile()
  const isWhole = (bytes: Uint8Array): Promise<boolean> =>
    readBackup(inPieces(bytes, 4_096)).then(
      () => true,
      (error: Error) => error.name !== 'BackupError',
    )
  expect(await isWhole(file)).toBe(true)
  expect(await isWhole(Buffer.concat([file, Buffer.from([0])]))).toBe(false)
  for (let at = 0; at < file.length; at++) {
    const changed = Buffer.from(file)
    changed[at]! ^= 0x10
    expect([at, await isWhole(file.subarray(0, at)), await isWhole(changed)]).toEqual([at, false, false])
  }
})
