// Runs the edit-tracking model. MERGE_RUNS and MERGE_FROM select the seeds of a longer run.
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { type Coverage, runEditModel } from './edit-model.ts'

const RUNS = Number(process.env['MERGE_RUNS'] ?? rounds(150, 10_000))
const FROM = Number(process.env['MERGE_FROM'] ?? 1)
const SITUATIONS = ['merged', 'superseded', 'deleted', 'restored', 'resolve', 'undo', 'crash']
const WITH_MIGRATIONS = [
  'migration of unsent edits',
  'skipped version',
  'typeMismatch',
  'restored after a migration',
  'named after a migration',
]

test.each([
  { title: 'with one type version', migrates: false, situations: [...SITUATIONS, 'conflict'] },
  { title: 'with migrations', migrates: true, situations: [...SITUATIONS, ...WITH_MIGRATIONS] },
])('every edit is in the store, in the copy or named in the outcome, $title', async ({ migrates, situations }) => {
  const coverage: Coverage = {}
  for (let seed = FROM; seed < FROM + RUNS; seed++) await runEditModel(seed, { coverage, migrates })
  if (RUNS < 100) return
  for (const situation of situations) expect(coverage[situation], situation).toBeGreaterThan(RUNS / 20)
  expect(coverage['returned'], 'a removal that came back').toBeGreaterThan(0)
})

// In these seeds, a copy migrates while its first edit is in flight, has hidden fields, or adds to an emptied group. In
// 2,968, it inserts on both sides of a character that another copy has deleted.
test.each([400, 1_682, 2_968, 4_476, 6_860])('no edit is lost in the run with migrations and seed %i', async (seed) => {
  await expect(runEditModel(seed, { migrates: true })).resolves.toBeUndefined()
})

// These seeds combine a key that is deleted and created again, or a pending conflict, with a restore.
test.each([809, 903, 2_426, 9_086, 9_338])('no edit is lost in the run with seed %i', async (seed) => {
  await expect(runEditModel(seed)).resolves.toBeUndefined()
})
