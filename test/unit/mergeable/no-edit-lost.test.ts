// Runs the edit-tracking model. MERGE_RUNS and MERGE_FROM select the seeds of a longer run.
import { expect, test } from 'vitest'
import { type Coverage, runEditModel } from './edit-model.js'

const RUNS = Number(process.env['MERGE_RUNS'] ?? 200)
const FROM = Number(process.env['MERGE_FROM'] ?? 1)

test(
  'sync_everyEditIsInTheStore_orInTheCopy_orNamedInTheOutcome',
  async () => {
    const coverage: Coverage = {}
    for (let seed = FROM; seed < FROM + RUNS; seed++) await runEditModel(seed, coverage)
    if (RUNS < 100) return
    for (const situation of ['merged', 'superseded', 'conflict', 'deleted', 'restored', 'resolve', 'undo', 'crash'])
      expect(coverage[situation], situation).toBeGreaterThan(RUNS / 20)
    expect(coverage['returned'], 'a removal that came back').toBeGreaterThan(0)
  },
  120_000 + RUNS * 500,
)

// These seeds combine a key that is deleted and created again, or a pending conflict, with a restore.
test.each([809, 903, 2_426, 9_086, 9_338])('sync_keepsTheRule_seed%i', async (seed) => {
  await expect(runEditModel(seed)).resolves.toBeUndefined()
})
