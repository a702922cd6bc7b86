// Working copies of mergeable values, beside Yjs. Yjs keeps its updates in a list of Redis, and has no copy on the local disk.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { atEndOfRow, db, freshName, ioredis, load, settings } from '../context.mjs'
import { listOf } from './data.mjs'
import { inProcess, onRedis } from './peers.mjs'

const TEXT = 'The quick brown fox jumps over the lazy dog. '.repeat(2_222)
const ENTRIES = 10_000
const ITEMS = 1_000
/** A writer types ten characters in a row, and then moves to another place. */
const placeOf = (n) => ((Math.floor(n / 10) * 7_919) % 90_000) + (n % 10)

const DOCUMENTS = {
  'a text of 100 KB': {
    typeOf: ({ record, sharedText }) => record({ body: sharedText() }),
    fill: (draft) => draft.body.set(TEXT),
    editorOf(copy) {
      const body = copy.text('body')
      return (n) => body.splice(placeOf(n), 0, 'x')
    },
    fillYjs: (doc) => doc.getText().insert(0, TEXT),
    editYjs: (doc, n) => doc.getText().insert(placeOf(n), 'x'),
  },
  'a map of 10,000': {
    typeOf: ({ map, latest }) => map(latest()),
    fill: (draft) => listOf(ENTRIES, (i) => draft.at(`k${i}`).set(i)),
    editorOf: (copy) => (n) => copy.edit((draft) => draft.at(`k${n % ENTRIES}`).set(-n - 1)),
    fillYjs: (doc) => listOf(ENTRIES, (i) => doc.getMap().set(`k${i}`, i)),
    editYjs: (doc, n) => doc.getMap().set(`k${n % ENTRIES}`, -n - 1),
  },
  'a listOf of 1,000': {
    typeOf: (types) => types.listOf(types.record({ title: types.latest() })),
    fill: (draft) => listOf(ITEMS, (i) => draft.insert((item) => item.title.set(`item ${i}`), i)),
    editorOf: (copy) => (n) => copy.edit((draft) => draft.at(draft.ids[n % ITEMS]).title.set(`title ${n}`)),
    fillYjs: (doc, Y) => doc.getArray().push(listOf(ITEMS, (i) => new Y.Map([['title', `item ${i}`]]))),
    editYjs: (doc, n) =>
      doc
        .getArray()
        .get(n % ITEMS)
        .set('title', `title ${n}`),
  },
}

/** Returns a filled working copy, and a function that opens another copy of the same key. */
async function openCopy({ typeOf, fill }) {
  const [library, key] = [await load('coppice/mergeable'), freshName()]
  const open = async () => {
    const workspace = await library.openWorkspace(await db(), { dir: join(settings.app, freshName()) })
    atEndOfRow(() => workspace.close())
    return workspace.open(key, typeOf(library))
  }
  const copy = await open()
  copy.edit(fill)
  assert.ok('merged' in (await copy.sync()))
  return { copy, open }
}

async function openYjs({ fillYjs }) {
  const Y = await load('yjs')
  const doc = new Y.Doc()
  doc.transact(() => fillYjs(doc, Y))
  return { Y, doc }
}

const edit = (name, kind) => ({
  name: `edit ${name}`,
  isLocal: true,
  // A user syncs from time to time, so the unsent edits are few.
  maxOperations: 2_000,
  async ours() {
    const change = kind.editorOf((await openCopy(kind)).copy)
    return (n) => {
      change(n)
      return nextTurn()
    }
  },
  peer: inProcess('Yjs', async () => {
    const { doc } = await openYjs(kind)
    // Yjs encodes an update only if somebody listens.
    doc.on('update', () => {})
    return (n) => {
      kind.editYjs(doc, n)
      return nextTurn()
    }
  }),
})

const sync = (name, kind) => ({
  name: `edit, sync and pull ${name}`,
  async ours() {
    const { copy, open } = await openCopy(kind)
    const [other, change] = [await open(), kind.editorOf(copy)]
    await other.pull()
    return async (n) => {
      change(n)
      assert.ok('merged' in (await copy.sync()))
      await other.pull()
    }
  },
  peer: onRedis('Yjs with Redis', async () => {
    const [{ Y, doc }, redis, key] = [await openYjs(kind), await ioredis(), freshName()]
    const other = new Y.Doc()
    Y.applyUpdate(other, Y.encodeStateAsUpdate(doc))
    let lastUpdate
    doc.on('update', (update) => (lastUpdate = update))
    return async (n) => {
      kind.editYjs(doc, n)
      await redis.rpush(key, Buffer.from(lastUpdate))
      Y.applyUpdate(other, await redis.lindexBuffer(key, -1))
    }
  }),
})

export const mergeable = Object.entries(DOCUMENTS).flatMap(([name, kind]) => [edit(name, kind), sync(name, kind)])
