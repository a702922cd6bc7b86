// The value files against a plain map, with a power cut before every step of appending, restarting and reclaiming, and
// with a disk that is full at random steps (V2, V4).
import { expect, test } from 'vitest'
import { Compaction } from '../../../packages/replica/src/shell/values/compaction.js'
import { ValueFiles } from '../../../packages/replica/src/shell/values/value-files.js'
import { rounds } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'
import { UnreliableDisk } from './unreliable-disk.js'

const FILE_BYTES = 1_000

/** The values by address that a snapshot names, and the end of the files at that time. */
interface Snapshot {
  readonly values: ReadonlyMap<number, Buffer>
  readonly end: number
}

async function opened(disk: UnreliableDisk, { end }: Snapshot): Promise<ValueFiles> {
  const files = new ValueFiles('values', disk.fs, FILE_BYTES)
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

function reclaim(files: ValueFiles, { values, end }: Snapshot, pause = async () => {}): Promise<void> {
  const compaction = new Compaction(files, end)
  for (const [address, { length }] of [...values, ...values]) compaction.keep({ address, length })
  return compaction.sweep(0.6, pause, () => true)
}

const unlessFull = (work: Promise<void>) =>
  work.then(
    () => true,
    (error) => (error.code === 'ENOSPC' ? false : Promise.reject(error)),
  )

/** Runs random steps. `sabotage` may break the calls of each disk. Resolves with the values that any power cut loses. */
async function run(seed: number, sabotage = (_disk: UnreliableDisk) => {}) {
  const random = seeded(seed)
  const int = (below: number) => Math.floor(random() * below)
  const lost: number[] = []
  const cuts: [UnreliableDisk, Snapshot][] = []
  let disk!: UnreliableDisk
  let files!: ValueFiles
  let snapshot!: Snapshot
  let values!: Map<number, Buffer>
  const startFrom = async (from: UnreliableDisk, committed: Snapshot) => {
    ;[disk, snapshot, values] = [from, committed, new Map(committed.values)]
    sabotage(disk)
    disk.beforeChange = () => cuts.push([disk.afterPowerCut(random), snapshot]) > 0 && random() < 0.05
    files = await opened(disk, snapshot)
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
  await startFrom(new UnreliableDisk(), { values: new Map(), end: 0 })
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
  disk.beforeChange = () => false
  await commit()
  return { lost, disk, snapshot }
}

const SEEDS = Array.from({ length: rounds(20, 2_000) }, (_, i) => i + 1)

test('no power cut and no full disk loses a value, and what is not needed is reclaimed', async () => {
  for (const seed of SEEDS) {
    const { lost, disk, snapshot } = await run(seed)
    expect(lost, `seed ${seed}`).toEqual([])
    await reclaim(await opened(disk, snapshot), snapshot)
    const used = Buffer.concat([...disk.names.values()].map(({ bytes }) => bytes)).length
    expect(used, `seed ${seed}`).toBeLessThan(2 * Buffer.concat([...snapshot.values.values()]).length)
  }
})

test.each([
  ['directory', ({ fs }: UnreliableDisk) => (fs.syncDirectory = async () => {})],
  ['compacted file', (disk: UnreliableDisk) => withoutSync(disk, '.tmp')],
  ['appended file', (disk: UnreliableDisk) => withoutSync(disk, '.values')],
])('the model notices if the %s is not synced', async (_, sabotage) => {
  expect((await run(1, sabotage)).lost).not.toEqual([])
})

function withoutSync({ fs }: UnreliableDisk, ending: string): void {
  const { open } = fs
  fs.open = async (path, flags) =>
    Object.assign(await open(path, flags), String(path).endsWith(ending) && { datasync: async () => {} })
}

test('a flipped bit in any byte costs one value, or is noticed when the files are opened, also across reclaiming', async () => {
  const { disk, snapshot } = await run(2)
  for (const [name, { bytes }] of disk.names) {
    for (let at = 0; at < bytes.length; at += rounds(7, 1)) {
      const copy = disk.afterPowerCut(() => 0)
      copy.names.get(name)!.bytes[at]! ^= 1 << (at & 7)
      const files = await opened(copy, snapshot)
      const lost = lostIn(files, snapshot.values)
      const unnoticed = lost.filter((address) => files.has({ address, length: 1 }))
      expect(unnoticed.length).toBeLessThanOrEqual(1)
      await reclaim(files, snapshot)
      expect(lostIn(files, snapshot.values)).toEqual(lost)
    }
  }
})

test('values that are longer than the pieces of a copy survive it', async () => {
  const disk = new UnreliableDisk()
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
