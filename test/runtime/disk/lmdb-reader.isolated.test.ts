// Our reader of lmdb's pages against lmdb itself, so that a new version of lmdb cannot change the layout unnoticed.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { expect, onTestFinished, test } from 'vitest'
import { checkLmdbFile } from '../../../packages/runtime/src/disk/lmdb-file.ts'
import { loadLmdb } from '../../../packages/runtime/src/disk/lmdb-library.ts'
import { LmdbReader, type LmdbKey } from '../../../packages/runtime/src/disk/lmdb-reader.ts'
import { Prng } from '../../../packages/sim/src/kernel/prng.ts'
import { rounds } from '../../kit/index.mjs'

await loadLmdb()

const TRANSACTIONS = rounds(12, 400)
const LOOKUPS = 50

/** Long keys make the trees deep. */
function drawKey(random: Prng): LmdbKey {
  const n = random.int(1_000)
  return random.pick<LmdbKey>([n, `key ${n}`, 'long'.repeat(200) + n, [`snapshot ${n % 5}`, n]])
}

/** Sizes around half a page and a whole one decide whether a value gets pages of its own, and how many. */
function drawValue(random: Prng, pageSize: number): Buffer {
  const size = random.chance(0.9) ? random.int(200) : random.pick([0.5, 1, 3]) * pageSize - random.int(60)
  return Buffer.alloc(size, `${random.next()}`)
}

/** Comparing texts is far faster than comparing byte arrays with `toEqual`. */
const textOf = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('latin1')
const entryOf = ({ key, value }: { key: unknown; value: Uint8Array }) => [key, textOf(value)]

test.each([4_096, 8_192, 16_384, 32_768, 65_536])('the reader agrees with lmdb on pages of %i bytes', (pageSize) => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-lmdb-'))
  const path = join(dir, 'store.lmdb')
  const root = open({ path, pageSize, noSync: true })
  const reader = new LmdbReader(path)
  onTestFinished(async () => {
    reader.close()
    await root.close()
    rmSync(dir, { recursive: true })
  })
  const tables = ['meta', 'chunks'].map((name) => ({
    theirs: root.openDB<Buffer, LmdbKey>({ name, encoding: 'binary' }),
    ours: reader.table(name),
  }))
  const random = new Prng(pageSize)

  for (let round = 1; round <= TRANSACTIONS; round++) {
    // Every fourth transaction removes most keys, which merges pages and frees them for later ones.
    const removes = round % 4 === 3
    root.transactionSync(() => {
      for (const { theirs } of tables) {
        if (removes) for (const key of Array.from(theirs.getKeys())) if (random.chance(0.8)) theirs.removeSync(key)
        for (let i = 0; i < 300; i++) theirs.putSync(drawKey(random), drawValue(random, pageSize))
      }
    })
    root.resetReadTxn()
    expect(checkLmdbFile(path, () => undefined)).toBe(true)
    for (const { theirs, ours } of tables) {
      expect(ours.range().map(entryOf)).toEqual(Array.from(theirs.getRange(), entryOf))
      for (let i = 0; i < LOOKUPS; i++) {
        const range = { start: drawKey(random), end: drawKey(random), limit: 1 + random.int(8) }
        expect(textOf(ours.get(range.start))).toBe(textOf(theirs.get(range.start)))
        expect(ours.keys(range)).toEqual(Array.from(theirs.getKeys(range)))
      }
    }
  }
  expect(tables[0]!.theirs.getStats()).toMatchObject({ pageSize, treeDepth: expect.toSatisfy((depth) => depth > 1) })
})
