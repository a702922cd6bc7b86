// The journal's files, compared with the simulator's model of them, and the mark that the store keeps for a snapshot.
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CHANGE_LOG_BYTES } from '@coppice/protocol'
import { JournalContent } from '../../../../../packages/sim/src/model/journal-content.ts'
import type { BlockRequest } from '../../../../../packages/replica/src/core/journal/requests.ts'
import { expect, test } from 'vitest'
import { JournalFiles } from '../../../../../packages/replica/src/shell/store/journal/journal-files.ts'
import { SYSTEM_PORTS } from '../../../../../packages/replica/src/shell/store/store-ports.ts'
import { rounds } from '../../../../kit/index.mjs'
import fc from '../../../../kit/seeded-fast-check.ts'
import { chunkOf, freshDir, headerOf, onCleanup, openStore, reopen } from '../../support/stores.ts'

const MiB = 1024 * 1024

function filesIn(dir: string): JournalFiles {
  const files = new JournalFiles(SYSTEM_PORTS, dir)
  onCleanup(() => files.close())
  return files
}

const append = (at: number, length: number, fill: number, id = 1): BlockRequest => {
  return { op: 'append', id, at, bytes: new Uint8Array(length).fill(fill) }
}

test('the files agree with the model after appends, overwrites, gaps, fills and reopening', async () => {
  const step = fc.record({
    shift: fc.constantFrom(0, 0, 0, -1, -30, -500, 7),
    length: fc.integer({ min: 1, max: 90 }),
    fills: fc.boolean(),
    reopens: fc.boolean(),
  })
  const property = fc.property(fc.array(step, { minLength: 5, maxLength: 20 }), async (steps) => {
    const dir = join(freshDir(), 'journal')
    const model = new JournalContent()
    let files = filesIn(dir)
    let end = 0
    for (const [i, { shift, length, fills, reopens }] of steps.entries()) {
      const at = Math.max(0, end + shift)
      const blocks = [new Uint8Array(length - 1).fill(i), Uint8Array.of(255)]
      const request: BlockRequest = fills ? { op: 'fill', id: 1, at, blocks } : append(at, length, i)
      end = Math.max(at + length, fills ? end : 0)
      model.execute(request)
      await files.execute(request)
      if (reopens) {
        await files.close()
        files = filesIn(dir)
      }
      const start = model.startOf(1, end)
      expect(files.startOf(1, end)).toBe(start)
      const read = { op: 'read', id: 1, at: start, length: end - start } as const
      expect(await files.execute(read)).toEqual(model.execute(read))
      await expect(files.execute({ ...read, length: read.length + 1 })).rejects.toThrow('lacks some of the bytes')
    }
  })
  await fc.assert(property, { numRuns: rounds(5, 200) })
})

test('a fill closes the gaps between files, and replaces a file that was deleted', async () => {
  const dir = join(freshDir(), 'journal')
  const files = filesIn(dir)
  for (const at of [10, 30, 50]) await files.execute(append(at, 10, 1))
  rmSync(join(dir, readdirSync(dir).sort()[1]!))
  await files.execute({ op: 'fill', id: 1, at: 0, blocks: [new Uint8Array(55).fill(2)] })
  await files.execute(append(60, 5, 1))
  for (const each of [files, filesIn(dir)])
    expect(await each.execute({ op: 'read', id: 1, at: 0, length: 65 })).toEqual(new Uint8Array(65).fill(2).fill(1, 55))
})

test('a fill of packed blocks leaves holes, also at the end of a file', async () => {
  const dir = join(freshDir(), 'journal')
  const files = filesIn(dir)
  const fill = {
    op: 'fill',
    id: 1,
    at: 0,
    blocks: [Uint8Array.of(1, 2), Uint8Array.of(3)],
    lengths: [MiB, MiB],
  } as const
  const model = new JournalContent()
  for (const request of [append(2 * MiB, 10, 4), fill]) {
    model.execute(request)
    await files.execute(request)
  }
  const read = { op: 'read', id: 1, at: 0, length: 2 * MiB + 10 } as const
  for (const each of [files, filesIn(dir)]) {
    expect(Buffer.compare((await each.execute(read))!, model.execute(read)!)).toBe(0)
    expect(each.holeBytes).toBeGreaterThan(MiB)
  }
})

test('appends that wait together are written together, but never before the removal of their journal', async () => {
  const files = filesIn(join(freshDir(), 'journal'))
  const requests = Array.from({ length: 20 }, (_, i): BlockRequest[] => [
    append(100 + 10 * i, 10, i),
    { op: 'drop', id: 1, below: i },
  ])
  await requests.flat().map((request) => files.execute(request))[0]
  expect(files.bytes).toBe(200)
  const read = await files.execute({ op: 'read', id: 1, at: 100, length: 200 })
  expect([...read!]).toEqual(Array.from({ length: 200 }, (_, i) => Math.floor(i / 10)))
  const removal: BlockRequest = { op: 'drop', id: 1, below: Number.MAX_SAFE_INTEGER }
  await Promise.all([append(300, 10, 1), removal, append(310, 10, 2)].map((request) => files.execute(request)))
  expect([files.bytes, files.startOf(1, 320)]).toEqual([10, 310])
})

test('dropping removes whole files, which a backup that holds them can still read', async () => {
  const dir = join(freshDir(), 'journal')
  const files = filesIn(dir)
  for (let i = 0; i < 3; i++) await files.execute(append(i * 9 * MiB, 9 * MiB, i))
  const across = { at: 18 * MiB - 1, length: 2 }
  expect([...(await files.execute({ op: 'read', id: 1, ...across }))!]).toEqual([1, 2])
  const held = files.hold(1, 0, 27 * MiB)
  await files.execute({ op: 'drop', id: 1, below: 18 * MiB - 1 })
  expect(files.bytes).toBe(27 * MiB)
  await files.execute({ op: 'drop', id: 1, below: 20 * MiB })
  expect([files.bytes, files.startOf(1, 27 * MiB), readdirSync(dir).length]).toEqual([9 * MiB, 18 * MiB, 1])
  expect([...(await held.read(across.at, across.length))!]).toEqual([1, 2])
  held.release()
})

test('keeping one journal removes the others, and only its owner can read it', async () => {
  const dir = join(freshDir(), 'journal')
  const files = filesIn(dir)
  for (const id of [1, 0xffff_ffff, 2]) await files.execute(append(5, 10, 1, id))
  await files.execute({ op: 'keep', id: 0xffff_ffff })
  await files.execute({ op: 'sync', id: 0xffff_ffff })
  expect(readdirSync(dir)).toEqual(['ffffffff-0000000000000005.journal'])
  const modes = [dir, join(dir, readdirSync(dir)[0]!)].map((path) => statSync(path).mode & 0o077)
  expect(process.platform === 'win32' ? [0, 0] : modes).toEqual([0, 0])
})

test('a failed append is reported, and does not stop later ones', async () => {
  const dir = join(freshDir(), 'journal')
  const files = filesIn(dir)
  writeFileSync(dir, '')
  await expect(files.execute(append(0, 10, 1))).rejects.toThrow(dir)
  rmSync(dir)
  await files.execute(append(10, 10, 2))
  expect(files.startOf(1, 20)).toBe(10)
})

test('the history counts as space that the store can claim', async () => {
  const { store } = await openStore(freshDir())
  const before = await store.heldBytes()
  await store.journal.execute(append(0, CHANGE_LOG_BYTES + 5 * MiB, 0))
  expect((await store.heldBytes()) - before).toBe(5 * MiB)
})

test('the mark of a snapshot survives a restart, and does not apply to a later snapshot without one', async () => {
  const dir = freshDir()
  let t = await openStore(dir)
  const chunks = [Uint8Array.of(1)]
  const journal = new Uint8Array(300_000).fill(7)
  await t.write(chunkOf('a', 0, chunks[0]!), {
    kind: 'snapshotCommit',
    header: { ...headerOf('a', 1, chunks), journal, summaries: Uint8Array.of(8, 9) },
  })
  t = await reopen(t, dir)
  expect(Buffer.compare((await t.store.readSnapshot('', 0)).header!.journal!, journal)).toBe(0)
  expect([...(await t.store.readSnapshot('', 0)).header!.summaries!]).toEqual([8, 9])
  await t.write(chunkOf('b', 0, chunks[0]!), { kind: 'snapshotCommit', header: headerOf('b', 1, chunks) })
  t = await reopen(t, dir)
  expect((await t.store.readSnapshot('', 0)).header).toEqual(headerOf('b', 1, chunks))
})

test('a link shares the whole files of its range, copies the rest, and outlives its source', async () => {
  const dir = join(freshDir(), 'journal')
  const [files, model] = [filesIn(dir), new JournalContent()]
  const link = { op: 'link', id: 2, source: 1, from: 5, to: 25 } as const
  const fill = (at: number): BlockRequest => ({
    op: 'fill',
    id: 1,
    at,
    blocks: [Uint8Array.from({ length: 10 }, (_, i) => at + i)],
  })
  for (const request of [...[0, 10, 20].map(fill), append(25, 9, 77, 2), link, link, append(30, 5, 88)]) {
    model.execute(request)
    await files.execute(request)
  }
  expect(
    readdirSync(dir)
      .sort()
      .map((name) => statSync(join(dir, name)).nlink),
  ).toEqual([1, 2, 1, 1, 2, 1, 1])
  await files.execute({ op: 'keep', id: 2 })
  await files.close()
  const reopened = filesIn(dir)
  expect([reopened.startOf(2, 34), model.startOf(2, 34)]).toEqual([5, 5])
  const read = { op: 'read', id: 2, at: 5, length: 29 } as const
  expect(await reopened.execute(read)).toEqual(model.execute(read))
})
