// Merges on real servers: a new group can do them at once, and they survive crashes.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { edit, openWorkspace, parseType, sharedText, textOf, type MergeStore } from '@coppice/mergeable'
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import type { Db } from '@coppice/vkv'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'

const open: EmbeddedCluster[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((cluster) => cluster.close()))
})
async function started(options: EmbeddedOptions = {}) {
  const cluster = await startEmbedded(options)
  open.push(cluster)
  return cluster
}

const type = parseType('record{cost:counter,tags:set}')
const adding = (db: MergeStore, version: number, base: string | undefined, cost: number, accept?: string) => {
  const before = base === undefined ? type.empty : type.fromJson(JSON.parse(base))
  const draft = { by: 'a', fresh: () => 'a' }
  const after = edit(type, before, draft, (t) => (t as { cost: { add(n: number): void } }).cost.add(cost))
  const incoming = { value: textOf(type.toJson(after)) }
  return db.kv.merge([{ key: 'trip', type: type.name, accept, lca: { version }, incoming }])
}

test('merges in a new cluster continue through a crash of the primary', async () => {
  const cluster = await started()
  const db: Db = await cluster.connect({ timeout: '60s' })
  await adding(db, 0, undefined, 10)
  const base = (await db.kv.getMergeable('trip'))!
  const { primary } = await cluster.status()
  await adding(db, base.version, base.value, 1)
  await cluster.crash(primary)
  expect(await adding(db, base.version, base.value, 2)).toMatchObject([{ ok: true, value: '{"cost":13,"tags":[]}' }])
  await cluster.restart(primary)
  expect(await db.kv.get('trip')).toBe('{"cost":13,"tags":[]}')
})

test('the watch behind live carries no values, also when it catches up', async () => {
  const db = await (await started({ replicas: 1 })).connect({ timeout: '60s' })
  const dir = mkdtempSync(join(tmpdir(), 'coppice-live-'))
  const { bytes } = db.kv
  const watch = vi.fn(bytes.watch.bind(bytes))
  const kv = { merge: db.kv.merge.bind(db.kv), getMergeable: db.kv.getMergeable.bind(db.kv), bytes: { watch } }
  const workspace = await openWorkspace({ kv }, { dir })
  onTestFinished(() => workspace.close().then(() => rmSync(dir, { recursive: true })))
  const copy = await workspace.open('text', sharedText())
  const views = copy.live()
  await views.next()
  const next = views.next()
  await expect.poll(() => watch.mock.calls.length).toBe(1)
  const options = { ...watch.mock.calls[0]![1], signal: undefined, from: 1 }
  const versions: number[] = []
  const lengths: number[] = []
  for (const length of [10, 100_000]) {
    copy.edit((t) => t.set('x'.repeat(length)))
    await copy.sync()
    versions.push((await db.kv.getMergeable('text'))!.version)
  }
  for await (const event of db.kv.bytes.watch('text', options)) {
    if (event.type !== 'put') continue
    expect(event.version).toBe(versions[lengths.length])
    if (lengths.push(event.value.length) === 2) break
  }
  expect(lengths).toEqual([0, 0])
  await next
  await views.return()
})
