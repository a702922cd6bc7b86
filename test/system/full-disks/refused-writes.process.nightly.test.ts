// Every kind of write on a full disk, with small and large stores.
import { expect, test } from 'vitest'
import { canMount, expectToOutlastFullDisk } from '../support/full-disk.ts'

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
    const { cluster, db, model, starts } = await expectToOutlastFullDisk(replicas, dataMib, [...kinds])
    await Promise.all(cluster.replicas.map((replica) => replica.kill().then(() => replica.start())))
    await model.check(db)
    // A full disk keeps 40 MiB of history, which covers five rounds and the last 256 values before them. Each repeated
    // round deletes and restores 100 values, and so displaces 200.
    const key = model.keyOf(0)
    for (const at of starts.slice(-kinds.length))
      expect((await db.kv.get(key, { at })) === model.valueOf(model.current.get(key)!), `at ${at}`).toBe(true)
    const newest = 256 - 200 * (starts.length - kinds.length)
    if (newest > 0) await model.checkHistory(db, { newest, every: 1 })
  },
)
