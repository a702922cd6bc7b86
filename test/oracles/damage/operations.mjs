// Every operation that reads a value, with the result that the model expects. Each has the keys NAME/0 to NAME/2 to
// itself, and those are in different files.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { assertSame } from './model.mjs'
import { withRestored } from './restored.mjs'

const KEY_OVERHEAD_BYTES = 100

const valuesOf = (kvs = []) => kvs.map(({ value }) => atob(value))
const spanOf = (prefix) => ({ key: btoa(prefix), range_end: btoa(prefix.replace(/\/$/, '0')) })

export async function collect(iterable, limit = Infinity) {
  const items = []
  for await (const item of iterable) {
    if (item.type !== 'sync') items.push(item)
    if (items.length === limit) break
  }
  return items
}

const READS = {
  async get({ kv, keys, values }) {
    assertSame(await Promise.all(keys.map((key) => kv.get(key))), values)
  },
  async getMany({ kv, keys, values }) {
    assertSame(await kv.getMany(keys), values)
  },
  async range({ kv, prefix, values }) {
    assertSame(
      (await collect(kv.range({ prefix }))).map(({ value }) => value),
      values,
    )
  },
  async sizes({ kv, prefix, values }) {
    assertSame(
      (await collect(kv.sizes({ prefix }))).map(({ bytes }) => bytes),
      values.map(({ length }) => length),
    )
  },
  async etcdRange({ etcd, prefix, values }) {
    assertSame(valuesOf((await etcd('range', spanOf(prefix))).kvs), values)
  },
  async etcdSort({ etcd, prefix, keys, values }) {
    const { kvs } = await etcd('range', {
      ...spanOf(prefix),
      sort_target: 'VALUE',
      sort_order: 'ASCEND',
      keys_only: true,
    })
    assertSame(
      kvs.map(({ key }) => atob(key)),
      values.toSorted().map((value) => keys[values.indexOf(value)]),
    )
  },
}

/** These writes cannot be decided without their values, or at least without their checksums. */
const COMPARISONS = {
  async condPut({ kv, model, keys, values }) {
    for (const [i, key] of keys.entries()) {
      assertSame((await kv.condPut(key, values[i], 'swapped')).ok, true)
      model.current.set(key, 'swapped')
    }
  },
  async txnCompare({ kv, model, prefix, keys, values }) {
    const txn = keys.reduce((all, key, i) => all.if(key, { value: values[i] }), kv.txn())
    assertSame((await txn.put(`equal/${prefix}`, 'yes').commit()).ok, true)
    model.current.set(`equal/${prefix}`, 'yes')
  },
  async transact({ kv, model, prefix, keys, values }) {
    const read = await kv.transact(async (t) => {
      t.put(`read/${prefix}`, 'yes')
      // The later reads are reads of the first one's index.
      return [await t.get(keys[0]), ...(await t.getMany(keys.slice(1)))]
    })
    model.current.set(`read/${prefix}`, 'yes')
    assertSame(read, values)
  },
  /** The bytes differ, so the store parses each value. */
  async jsonCondition({ kv, model, prefix, keys }) {
    const txn = keys.reduce((all, key) => all.if(key, { valueNot: ['another'] }), kv.json().txn())
    assertSame((await txn.put(`unequal/${prefix}`, true).commit()).ok, true)
    model.current.set(`unequal/${prefix}`, 'true')
  },
  async etcdCompare({ etcd, model, prefix, values }) {
    const compare = [
      { ...spanOf(prefix), target: 'VALUE', result: 'GREATER', value: btoa(values.toSorted()[0].slice(0, -1)) },
    ]
    const success = [{ request_put: { key: btoa(`greater/${prefix}`), value: btoa('yes') } }]
    assertSame((await etcd('txn', { compare, success })).succeeded, true)
    model.current.set(`greater/${prefix}`, 'yes')
  },
}

const OTHER_WRITES = {
  async failedCondition({ kv, keys, values }) {
    const results = await Promise.all(keys.map((key) => kv.put(key, 'never', { ifAbsent: true })))
    assertSame(
      results.map(({ current }) => current?.value),
      values,
    )
  },
  async txnGet({ kv, model, keys, values }) {
    const { results } = await keys
      .reduce((all, key) => all.get(key), kv.txn())
      .delete(keys[0])
      .commit()
    model.current.delete(keys[0])
    assertSame(
      results.slice(0, -1).map(({ value }) => value),
      values,
    )
  },
  /** The reply becomes a part of the replicated state. */
  async idempotentTxn({ kv, model, keys, values }) {
    for (const [i, key] of keys.entries()) {
      const replace = () => kv.txn().get(key).put(key, 'replaced').commit({ idempotencyKey: key })
      const replies = [await replace(), await replace()]
      model.current.set(key, 'replaced')
      assertSame(
        replies.map(({ results }) => results[0].value),
        [values[i], values[i]],
      )
    }
  },
  async increment({ kv, keys }) {
    for (const key of keys) await assert.rejects(kv.increment(key), { code: 'CONFLICT' })
  },
  async txnIncrement({ kv, keys }) {
    for (const key of keys) await assert.rejects(kv.txn().increment(key).commit(), { code: 'CONFLICT' })
  },
  /** The value is written again. */
  async expire({ kv, keys, values }) {
    for (const key of keys) assertSame((await kv.expire(key, '1d')).existed, true)
    assertSame(await kv.getMany(keys), values)
  },
  async merge({ kv, model, keys, values }) {
    for (const [i, key] of keys.entries()) {
      const [element] = JSON.parse(values[i])
      const lca = { version: model.firstWriteOf(key).version }
      for (const added of ['~a', '~b'])
        await kv.merge([{ key, type: 'set', lca, incoming: { value: JSON.stringify([element, added]) } }])
      model.current.set(key, JSON.stringify([element, '~a', '~b']))
      assertSame(await kv.get(key), model.current.get(key))
    }
  },
  async quota({ kv, quotas, prefix, keys, values }) {
    const used = [...keys, ...values].join('').length + KEY_OVERHEAD_BYTES * keys.length
    await quotas.set(prefix, used)
    assertSame(
      (await quotas.list()).find((each) => each.prefix === prefix),
      { prefix, limit: used, used },
    )
    await assert.rejects(kv.put(`${prefix}new`, ''), { code: 'NO_SPACE' })
  },
  /** With `ignore_value`, the previous value is written again. */
  async etcdPut({ etcd, keys, values }) {
    const replies = await Promise.all(
      keys.map((key) => etcd('put', { key: btoa(key), ignore_value: true, prev_kv: true })),
    )
    assertSame(valuesOf(replies.map((reply) => reply.prev_kv)), values)
  },
  async etcdDelete({ etcd, model, prefix, keys, values }) {
    const reply = await etcd('deleterange', { ...spanOf(prefix), prev_kv: true })
    for (const key of keys) model.current.delete(key)
    assertSame(valuesOf(reply.prev_kvs), values)
  },
}

/** These have jobs instead of keys, in a queue that is named like their prefix. */
const JOBS = {
  async getJob({ db, prefix, keys, firstValues }) {
    const jobs = await Promise.all(keys.map((id) => db.queue(prefix).get(id)))
    assertSame(
      jobs.map(({ data }) => JSON.stringify(data)),
      firstValues,
    )
  },
  /**
   * The worker reads the first payload, and gets the others with its claims. The jobs fail, so that they stay. No member
   * keeps the payload of a completed job, so a snapshot that names one needs a repair, which `each` postpones.
   */
  async work({ db, prefix, firstValues }) {
    const seen = []
    function fail({ data }) {
      seen.push(JSON.stringify(data))
      throw new Error('failed')
    }
    const worker = db.queue(prefix, { attempts: 1 }).work(fail, { ttl: '1m' })
    await worker.idle().finally(() => worker.close())
    assertSame(seen, firstValues)
  },
}

/** The fixture writes the keys of these operations twice. */
const HISTORY = {
  async rangeAt({ kv, model, prefix, firstValues }) {
    const entries = await collect(kv.range({ prefix, at: model.beforeOverwrites }))
    assertSame(
      entries.map(({ value }) => value),
      firstValues,
    )
  },
  async history({ kv, keys, values, firstValues }) {
    for (const [i, key] of keys.entries())
      assertSame(
        (await collect(kv.history(key), 2)).map(({ value }) => value),
        [values[i], firstValues[i]],
      )
  },
  async changed({ kv, model, prefix, firstValues }) {
    const changes = await collect(kv.changed({ prefix, since: model.beforeOverwrites }))
    assertSame(
      changes.map(({ before }) => before?.value),
      firstValues,
    )
  },
  async watch({ kv, model, prefix }) {
    const writes = model.writes.filter(({ key, version }) => key.startsWith(prefix) && version > model.historyAfter)
    const events = await collect(kv.watch(prefix, { from: writes[0].version }), writes.length)
    assertSame(
      events.map(({ key, value, version }) => ({ key, value, version })),
      writes,
    )
  },
  async etcdRevision({ etcd, prefix, firstValues }) {
    const { kvs } = await etcd('range', { ...spanOf(prefix), keys_only: true })
    const revision = Math.min(...kvs.map((each) => Number(each.mod_revision))) - 1
    assertSame(valuesOf((await etcd('range', { ...spanOf(prefix), revision })).kvs), firstValues)
  },
}

/** These read all values. */
const COPIES = {
  async backup({ trial }) {
    const file = join(trial.cluster.dir, `${randomUUID()}.backup`)
    const { code, err } = await trial.coppice('backup', file)
    assert.equal(code, 0, err)
    await withRestored(file, (db) => trial.checkState(db)).finally(() => rmSync(file))
  },
  async export({ trial, model }) {
    const { code, out, err } = await trial.coppice('kv', 'export', '-')
    // The export leaves out the queues, and nothing else.
    assert.equal(code, 8, err)
    const queues = new Set([...model.jobs.values()].map(({ queue }) => queue))
    assertSame(err.match(/(?<=^left out )\S+/gm), [...queues].sort())
    const lines = out
      .trimEnd()
      .split('\n')
      .slice(1, -1)
      .map((line) => JSON.parse(line))
    assertSame(
      lines.map(({ key, value }) => [key, value]),
      [...model.current.keys()].sort().map((key) => [key, model.current.get(key)]),
    )
  },
  async newMember({ trial }) {
    const { cluster } = trial
    const ids = (await cluster.members()).filter(({ isRunning }) => isRunning).map(({ id }) => id)
    const added = await cluster.addReplica('r4')
    try {
      await added.start()
      await trial.makeMembers([added.id, ...ids])
      await trial.checkState()
      await trial.replaceIfStopped()
      await trial.makeMembers(trial.replicas.map(({ id }) => id))
    } finally {
      await added.kill()
      rmSync(added.dataDir, { recursive: true, force: true })
      cluster.replicas.pop()
    }
  },
}

export const OPERATIONS = { ...READS, ...COMPARISONS, ...OTHER_WRITES, ...JOBS, ...HISTORY, ...COPIES }
export const NAMES = {
  all: Object.keys(OPERATIONS),
  reads: Object.keys(READS),
  comparisons: Object.keys(COMPARISONS),
  jobs: Object.keys(JOBS),
  history: Object.keys(HISTORY),
  copies: Object.keys(COPIES),
}
