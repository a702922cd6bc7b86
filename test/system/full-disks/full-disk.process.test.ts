// A full disk only makes a server wait. The nightly tier has the other sizes and numbers of replicas.
import { test } from 'vitest'
import { canMount, expectToOutlastFullDisk } from '../support/full-disk.ts'

test.runIf(canMount)('a small store loses nothing when the disk refuses its journal or its snapshot', async () => {
  const { db, model } = await expectToOutlastFullDisk(1, 1, ['journal', 'snapshot'])
  await model.checkHistory(db, { every: 1 })
})
