// The value files against a plain map, with a power cut before every step of appending, restarting and reclaiming, and
// with a disk that is full at random steps (V2, V4).
import { INSTANT, MemoryDisk, MemoryFiles } from '@coppice/runtime/internal/memory'
import { expect, test } from 'vitest'
import { Journal } from '../../../../packages/replica/src/core/journal/journal.ts'
import { encodeMark } from '../../../../packages/replica/src/core/journal/mark.ts'
import { bytesIn, withList } from '../../../../packages/replica/src/core/journal/values/packing.ts'
import type { HeldStore } from '../../../../packages/replica/src/shell/store/storage.ts'
import { SYSTEM_PORTS } from '../../../../packages/replica/src/shell/store/store-ports.ts'
import { markFiles } from '../../../../packages/replica/src/shell/values/marking.ts'
import { ValueFiles } from '../../../../packages/replica/src/shell/values/value-files.ts'
import { rounds } from '../../../kit/index.mjs'
import { seeded } from '../../../kit/random.mjs'

const SIZES = { ...SYSTEM_PORTS.sizes, values: 1_000 }
const newDisk = () => new MemoryDisk({ mayLosePower: true })

/** The values by address that a snapshot names, and the end of the files at that time. */
interface Snapshot {
  readonly values: ReadonlyMap<number, Buffer>
  readonly end: number
}

async function opened(disk: MemoryDisk, { end }: Snapshot, fs = new MemoryFiles(disk)): Promise<ValueFiles> {
  const files = new ValueFiles({ ...SYSTEM_PORTS, fs, sizes: SIZES }, 'values')
  await files.open()
  await files.restart(end)
  return files
}

function lostIn(files: ValueFiles, values: Snapshot['values']): number[] {
  return [...values].flatMap(([address, value]) => {
    const found = Buffer.alloc(value.length)
    files.read({ address, length: value.length, crc: 0 }, found, 0)
    return found.equals(value) && files.has({ address, length: value.length }) ? [] : address
  })
}

/** A store whose snapshot names each value in a chunk, in a block of its journal, in both, or in the open block. */
function storeOf({ values, end }: Snapshot, journalId = 1) {
  const all = [...values].map(([address, { length }]) => ({ address, length, crc: 0 }))
  const share = (...places: number[]) => all.filter((_, i) => places.includes(i % 4))
  const packed = (some: typeof all) =>
    withList(
      some.map((value, i) => ({ ...value, at: bytesIn(some.slice(0, i)) })),
      0,
    )
  const block = packed(share(1, 3))
  const changes = new Journal(1, journalId)
  changes.open(0, 0, 0, block.length)
  changes.completeAt(0)
  const open = share(2).map(({ address, length }) => [address, length] as const)
  const marks = { journal: encodeMark(changes.mark(0)), values: { end, bytes: 0, open } }
  const snapshot = { snapshotId: 's', index: 1, lineage: [], chunks: 1, totalBytes: 0, digest: '', ...marks }
  const held: Partial<HeldStore> = { snapshot, readSnapshot: async () => packed(share(0, 3)), release() {} }
  const read = async (_at: number, length: number) => block.subarray(0, length)
  return { snapshot: () => snapshot, hold: () => held as HeldStore, journal: { hold: () => ({ read, release() {} }) } }
}

async function reclaim(files: ValueFiles, snapshot: Snapshot, pause = async () => {}): Promise<void> {
  const store = storeOf(snapshot)
  const compaction = await markFiles(files, store.journal, store, pause)
  await compaction!.sweep(0.6, pause)
}

const unlessFull = (work: Promise<void>) =>
  work.then(
    () => true,
    (error) => (error.code === 'ENOSPC' ? false : Promise.reject(error)),
  )

/** Runs random steps. `sabotage` may break the calls of each process. Resolves with the values that any power cut loses. */
async function run(seed: number, sabotage = (_fs: MemoryFiles) => {}) {
  const random = seeded(seed)
  const int = (below: number) => Math.floor(random() * below)
  const lost: number[] = []
  const cuts: [MemoryDisk, Snapshot][] = []
  let disk!: MemoryDisk
  let files!: ValueFiles
  let snapshot!: Snapshot
  let values!: Map<number, Buffer>
  const startFrom = async (from: MemoryDisk, committed: Snapshot) => {
    ;[disk, snapshot, values] = [from, committed, new Map(committed.values)]
    const fs = new MemoryFiles(disk, {
      ...INSTANT,
      schedule(_call, _path, complete) {
        cuts.push([disk.afterPowerFailure(random), snapshot])
        if (random() < 0.05) disk.capacityBytes = disk.usedBytes + int(2) * int(100)
        complete()
        disk.capacityBytes = Infinity
      },
    })
    sabotage(fs)
    files = await opened(disk, snapshot, fs)
  }
  const append = async () => {
    const parts = Array.from({ length: 1 + int(4) }, () => Buffer.alloc(32 + int(200), String(random())))
    let address = files.end
    if (!(await unlessFull(files.execute({ op: 'appendValues', address, parts })))) return
    for (const part of parts) values.set((address += part.length) - part.length, part)
    while (values.size > 25) values.delete([...values.keys()][int(values.size)]!)
  }
  const commit = async () => {
    await files.execute({ op: 'syncValues' })
    snapshot = { values: new Map(values), end: files.end }
  }
  const meanwhile = async () => {
    if (random() < 0.2) await append()
    if (random() < 0.05) await commit()
    lost.push(...lostIn(files, values))
  }
  await startFrom(newDisk(), { values: new Map(), end: 0 })
  for (let step = 0; step < 150 && lost.length === 0; step++) {
    const dice = random()
    if (dice < 0.65) await append()
    else if (dice < 0.8) await commit()
    else if (dice < 0.95) await unlessFull(reclaim(files, snapshot, meanwhile))
    // The process is killed, and the power stays on.
    else await startFrom(disk, snapshot)
    const happened = cuts.splice(0)
    if (random() < 0.1 && happened.length > 0) await startFrom(...happened.splice(int(happened.length), 1)[0]!)
    for (const [cut, committed] of happened) lost.push(...lostIn(await opened(cut, committed), committed.values))
    lost.push(...lostIn(files, values))
  }
  await commit()
  return { lost, disk, snapshot }
}

const SEEDS = Array.from({ length: rounds(20, 2_000) }, (_, i) => i + 1)

test('no power cut and no full disk loses a value, and what is not needed is reclaimed', async () => {
  for (const seed of SEEDS) {
    const { lost, disk, snapshot } = await run(seed)
    expect(lost, `seed ${seed}`).toEqual([])
    await reclaim(await opened(disk, snapshot), snapshot)
    expect(disk.usedBytes, `seed ${seed}`).toBeLessThan(2 * Buffer.concat([...snapshot.values.values()]).length)
  }
})

test.each([
  ['directory', (fs: MemoryFiles) => (fs.syncDirectory = async () => {})],
  ['compacted file', (fs: MemoryFiles) => withoutSync(fs, '.tmp')],
  ['appended file', (fs: MemoryFiles) => withoutSync(fs, '.values')],
])('the model notices if the %s is not synced', async (_, sabotage) => {
  expect((await run(1, sabotage)).lost).not.toEqual([])
})

function withoutSync(fs: MemoryFiles, ending: string): void {
  const open = fs.open.bind(fs)
  fs.open = async (path, mode) =>
    Object.assign(await open(path, mode), path.endsWith(ending) && { flush: async () => {} })
}

test('a flipped bit in any byte costs one value, or is noticed when the files are opened, also across reclaiming', async () => {
  const { disk, snapshot } = await run(2)
  const fs = new MemoryFiles(disk)
  await fs.syncDirectory('values')
  for (const path of fs.listSync('values').map((name) => `values/${name}`)) {
    for (let at = 0; at < fs.statSync(path).size; at += rounds(7, 1)) {
      const copy = disk.afterPowerFailure(() => 0)
      copy.damage(path, at, 1 << (at & 7))
      const files = await opened(copy, snapshot)
      const lost = lostIn(files, snapshot.values)
      const unnoticed = lost.filter((address) => files.has({ address, length: 1 }))
      expect(unnoticed.length).toBeLessThanOrEqual(1)
      await reclaim(files, snapshot)
      expect(lostIn(files, snapshot.values)).toEqual(lost)
    }
  }
})

test('nothing is reclaimed if the journal is replaced while its blocks are read', async () => {
  const { disk, snapshot } = await run(2)
  const store = storeOf(snapshot)
  const replace = async () => void Object.assign(store, storeOf(snapshot, 2))
  expect(await markFiles(await opened(disk, snapshot), store.journal, store, replace)).toBeUndefined()
})

test('values that are longer than the pieces of a copy survive it', async () => {
  const disk = newDisk()
  const files = await opened(disk, { values: new Map(), end: 0 })
  const parts = [100, 3e6, 5e6, 9e6, 40, 50].map((length) => Buffer.alloc(length, `${length}-`))
  await files.execute({ op: 'appendValues', address: 0, parts })
  let end = 0
  const values = new Map(
    parts.map((part) => [(end += part.length) - part.length, part] as const).filter((_, i) => i % 2 === 0),
  )
  await reclaim(files, { values, end })
  expect(files.bytesBelow(end)).toBeLessThan(5.1e6)
  expect(lostIn(files, values)).toEqual([])
})

test('a restart keeps the values of copied history, until a snapshot has passed them', async () => {
  const disk = newDisk()
  const empty = { values: new Map(), end: 0 }
  const files = await opened(disk, empty)
  const [kept, later] = [Buffer.alloc(100, 'kept'), Buffer.alloc(50, 'later')]
  await files.execute({ op: 'appendValues', address: 0, parts: [kept, later] })
  await files.execute({ op: 'syncValues' })
  await files.execute({ op: 'keepValues', end: 100 })
  await files.endKeeping(99)
  const restarted = await opened(disk, empty)
  expect([restarted.end, lostIn(restarted, new Map([[0, kept]]))]).toEqual([100, []])
  await restarted.endKeeping(100)
  expect((await opened(disk, empty)).end).toBe(0)
})
