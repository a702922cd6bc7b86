// The space of the value files of a real server, through overwrites and kills (V4).
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { until } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'
import { countOf, mibOf, upTo, ValueModel } from '../support/large-values.ts'

const ONE = { configServers: 1, replicas: 1, wanted: 1 }
const VALUE_BYTES = 2 ** 15
const PER_MIB = 2 ** 20 / VALUE_BYTES

test(
  'after ten overwrites with kills, the disk holds at most twice the data, plus the history and the log',
  { timeout: 600_000 },
  async () => {
    const [liveMib, historyMib] = [128, 48]
    const cluster = await Cluster.start({ ...ONE, replicaFlags: ['--history', `${historyMib}MiB`] })
    onTestFinished(() => cluster.stop())
    const [r1] = cluster.replicas as [(typeof cluster.replicas)[0]]
    const db = await cluster.connect()
    const model = new ValueModel(VALUE_BYTES)
    const random = seeded(1)
    const keys = upTo(liveMib * PER_MIB)
    await model.write(db, keys)
    // Each round leaves half of the keys alone, so that files must be rewritten rather than removed.
    for (let round = 1; round <= 20; round++) {
      await model.write(
        db,
        keys.filter(() => random() < 0.5),
      )
      if (round % 6 === 0) await r1.kill().then(() => r1.start())
    }
    await until('the space to be reclaimed', () => mibOf(r1, '.') - mibOf(r1, 'log') <= 2 * liveMib + historyMib)
    model.history.splice(0, model.history.length - (historyMib - 4) * PER_MIB)
    // These reads need the values that the newest writes have replaced.
    const at = Math.min(...model.history.map(({ version }) => version)) - 1
    let count = 0
    for await (const { value } of db.kv.range({ prefix: 'big/', at }))
      count += Number(value === model.valueOf(parseInt(value)))
    expect(count).toBe(keys.length)
    await model.check(db)
    expect(countOf(r1, 'historyDamaged') + countOf(r1, 'valueLost')).toBe(0)
  },
)
