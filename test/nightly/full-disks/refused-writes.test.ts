// Every kind of write on a full disk, with small and large stores.
import { test } from 'vitest'
import { canMount, expectToOutlastFullDisk } from '../../process/support/full-disk.js'

test.runIf(canMount).each([
  { replicas: 1, dataMib: 1 },
  { replicas: 3, dataMib: 1 },
  { replicas: 1, dataMib: 100 },
  { replicas: 3, dataMib: 100 },
])(
  'with $replicas replicas and $dataMib MiB, no refused write ends a process or costs the newest history',
  { timeout: 600_000 },
  async ({ replicas, dataMib }) => {
    const kinds = ['metadata', 'log', 'journal', 'values', 'snapshot'] as const
    const { cluster, db, model } = await expectToOutlastFullDisk(replicas, dataMib, [...kinds])
    await Promise.all(cluster.replicas.map((replica) => replica.kill().then(() => replica.start())))
    await model.check(db)
    // A full disk keeps 40 MiB of history, which covers the rounds and at least the last 8 MiB before them.
    await model.checkHistory(db, { newest: 256, every: 1 })
  },
)
