// The space that a server holds for the writes that free space on a full disk (V4).
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deflateSync } from 'node:zlib'
import { nodeFiles } from '@coppice/runtime/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Ballast, BALLAST_BYTES, ballastPathIn } from '../../../../packages/replica/src/shell/monitor/ballast.ts'
import { StoreSpace } from '../../../../packages/replica/src/shell/store/store-space.ts'
import { freshDir, openStore } from '../support/stores.ts'

const MiB = 2 ** 20

/** `zeroMib` is the size of the file that release 0.8.0 has left. */
function ballastWith(zeroMib = 0): Ballast {
  const dir = freshDir()
  mkdirSync(join(dir, 'log'), { recursive: true })
  if (zeroMib > 0) writeFileSync(ballastPathIn(dir), Buffer.alloc(zeroMib * MiB))
  return new Ballast(dir)
}

async function refilled(ballast: Ballast, freeBytes = Infinity): Promise<Ballast> {
  ballast.start(expect.fail)
  for (let round = 0; round < 5; round++) await ballast.refill(freeBytes)
  return ballast
}

test.each([0, 52])(
  'the ballast has a fixed size and is incompressible, after a file of %i MiB of zeros',
  async (mib) => {
    const bytes = readFileSync((await refilled(ballastWith(mib))).path)
    expect(bytes.length).toBe(BALLAST_BYTES)
    for (const part of [bytes.subarray(0, MiB), bytes.subarray(-MiB)])
      expect(deflateSync(part).length).toBeGreaterThan(MiB)
  },
)

test('a nearly full disk gets no ballast, and keeps the file of an earlier release', async () => {
  expect((await refilled(ballastWith(), BALLAST_BYTES)).bytes).toBe(0)
  expect((await refilled(ballastWith(52), 0)).bytes).toBe(52 * MiB)
})

test('a ballast that an operator has deleted frees nothing, and comes back', async () => {
  const ballast = await refilled(ballastWith())
  rmSync(ballast.path)
  expect((await refilled(ballast, 0)).bytes).toBe(0)
  expect(await ballast.release()).toBe(false)
  expect((await refilled(ballast)).bytes).toBe(BALLAST_BYTES)
})

test('an additional group gives up the file that an earlier release has kept for it', async () => {
  const dir = freshDir()
  const { store } = await openStore(dir)
  writeFileSync(ballastPathIn(dir), 'x')
  const remove = vi.spyOn(nodeFiles, 'remove')
  onTestFinished(() => remove.mockRestore())
  store.outlastFullDisk({ ballast: new Ballast(dir), warn: expect.fail })
  expect(remove).not.toHaveBeenCalled()
  store.outlastFullDisk({ ballast: ballastWith(), warn: expect.fail })
  await expect.poll(() => existsSync(ballastPathIn(dir))).toBe(false)
})

/** A store with a ballast of 12 MiB and one idle file of 1 MiB, on a full disk. */
async function onFullDisk() {
  const ballast = await refilled(ballastWith(12), 0)
  const disk = { freeMib: 0, idleFiles: 1, warnings: [] as string[] }
  const space = new StoreSpace()
  space.dropIdleFile = async () => disk.idleFiles-- > 0 && ++disk.freeMib > 0
  space.serve({ ballast, warn: (message) => disk.warnings.push(message) })
  const write = (mib: number, freesSpace: boolean) => {
    const attempt = async () => {
      if (disk.freeMib + 12 - ballast.bytes / MiB < mib) throw Object.assign(new Error('full'), { code: 'ENOSPC' })
    }
    return space.retry(ballast.path, attempt, () => freesSpace)
  }
  return { ballast, disk, space, write }
}

test('a write that frees space takes the idle files, and then only as much of the ballast as it needs', async () => {
  const { ballast, disk, write } = await onFullDisk()
  await write(1, true)
  expect(ballast.bytes).toBe(12 * MiB)
  await write(5, true)
  expect([ballast.bytes, disk.warnings]).toEqual([8 * MiB, []])
})

test('any other write leaves the ballast alone, and waits with a message that names the path and the space', async () => {
  const { ballast, disk, write } = await onFullDisk()
  const written = write(5, false)
  await expect.poll(() => disk.warnings).toEqual([expect.stringMatching(/log.reserve \(ENOSPC, \d+ MiB free\)/)])
  disk.freeMib = 5
  await written
  expect(ballast.bytes).toBe(12 * MiB)
})

test('a write that waits fails when the store closes', async () => {
  const { disk, space, write } = await onFullDisk()
  const written = write(100, true)
  await expect.poll(() => disk.warnings).toHaveLength(1)
  space.close()
  await expect(written).rejects.toMatchObject({ code: 'ENOSPC' })
})
