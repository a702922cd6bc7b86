// The data of the first release, whose archive is that of an embedded cluster.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'
import { unpackReleased } from '../../released/archive.mjs'

test('the data of 0.1.0 opens whole', async () => {
  const storage = mkdtempSync(join(tmpdir(), 'coppice-first-data-'))
  onTestFinished(() => rmSync(storage, { recursive: true, force: true }))
  unpackReleased('data', storage, '0.1.0')
  const old = await startEmbedded({ storage, replicas: 1 })
  try {
    const db = await old.connect()
    const facts = JSON.parse((await db.kv.get('facts'))!) as { version: number; token: number }
    expect(await db.kv.getMany(['bound', 'lasting', 'short', 'order/7', 'fenced', 'tail'])).toEqual([
      'to a session',
      'ten years',
      'a day',
      'paid',
      'by a lock',
      'of the log',
    ])
    expect(await db.kv.count({ prefix: 'many/' })).toBe(40)
    // A repetition gets the first answer.
    expect(await db.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7' })).toMatchObject({
      version: facts.version,
    })
    expect(await db.kv.get('order/7')).toBe('paid')
    // Its holder is gone, and nobody has released it.
    await expect(db.lock('orders', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
    expect((await db.lock('others', {})).token).toBeGreaterThan(facts.token)
  } finally {
    await old.close()
  }
})
