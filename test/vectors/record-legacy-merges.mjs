// Records the behaviour of release 7b201c16, which later releases must reproduce:
//
//   node test/vectors/record-legacy-merges.mjs BUILT_CHECKOUT_OF_7b201c16
//
// legacy-merges.json gets merges with their replies and the hash of the state under vkv/4 to vkv/6, and
// the files of a directory of working copies together with the operations that it had sent.
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const load = (file) => import(pathToFileURL(resolve(process.argv[2], 'packages', file)).href)
const { copies, parseType } = await load('mergeable/dist/index.js')
const { KvMachine, textKv } = await load('vkv/dist/core.js')
const { Writer } = await load('protocol/dist/index.js')
const { nodeBytes, nodeText, systemClock } = await load('runtime/dist/index.js')

function storeOf(version) {
  const machine = new KvMachine(nodeBytes)
  machine.use(version)
  const store = { machine, log: [], losesAnswers: false }
  const answer = (work) => {
    const out = new Writer()
    work(out)
    return out.take()
  }
  const clerk = {
    clock: systemClock,
    random: Math.random,
    timeoutMs: 1_000,
    now: () => systemClock.now(),
    read: async (query) => answer((out) => machine.read(query, 0, query.length, out)),
    async submit(op) {
      const reply = answer((out) => machine.apply(store.log.length + 1, 0, op, 0, op.length, out, { change() {} }))
      store.log.push([Buffer.from(op).toString('base64'), Buffer.from(reply).toString('utf8', 1)])
      if (store.losesAnswers) throw new Error('no answer')
      return reply
    },
  }
  return Object.assign(store, { kv: textKv(clerk, { text: nodeText }) })
}

const words = (list) => list.split(' ')
const long = (word) => Array.from({ length: 30 }, (_, i) => `line ${i} ${i === word.length ? word : ''}\n`).join('')
/** A type, the ancestor, and the values that are merged into it one after the other. */
const HISTORIES = [
  ['list', words('mix pour bake cool'), words('pour bake cool mix'), words('mix taste pour bake cool')],
  ['list', [1, 2, 3, 4], [4, 3, 2, 1], [2, 1, 9, 4, 3], [3, 1, 4, 8, 2]],
  ['listOf<counter>', ...['a b c', 'b c a', 'a d b c'].map((ids) => words(ids).map((id) => ({ id, value: 1 })))],
  ['text', 'pay 10.50 👨‍👩‍👧', 'pay 12.50 👩‍👩‍👧', 'pay 10.99 👨‍👩‍👦', 'pay 11.50'],
  ['text', long(''), long('a'), long('sixteen letters.'), long('twenty-four letters here')],
  ['map<text>', { 10: 'a', 9: 'a', '!': 'a' }, { 10: 'b', 9: 'b', '!': 'b' }, { 10: 'c', 9: 'c', '!': 'c' }],
  ['map<lww>', { a: ['x', 5, 'w'] }, { a: null, b: ['y', 1, 'w'] }, { a: ['z', 1, 'v'], c: null }],
  ['record{a:counter,b:set}', { a: 1 }, { a: 2, b: [2, 1] }, { b: [3] }, { c: 1 }, { a: 1.5 }, { a: 2 ** 53 }, { b: 1 }, []],
  ['counter', 0, Number.MAX_SAFE_INTEGER, 5],
  ['pair<pncounter,orset>', [{ inc: 0, dec: 0 }, []], [], [{ inc: 1 }, []], [{ inc: 0, dec: 0 }, [1]]],
  ['lww', null, ['x', 1], ['x', 1, 'w', 2], { value: 1, ts: 1, x: 1 }, ['\ud800', 1, 'w'], { value: 1, ts: 1, by: 'w' }],
  ['map<ewflag>', {}, { '\ud800': [] }, { a: [1] }],
  ['option<graph>', null, { some: { vertices: [], edges: [[1, 2]] } }, {}],
  ['queue', [], [1, 1]],
  ['tree', null, { l: { l: null, x: 1, r: null }, x: 1, r: null }, { x: 1 }],
]

async function replay(version) {
  const store = storeOf(version)
  const merge = (key, type, lca, incoming) =>
    store.kv.merge([{ key, type, lca, incoming }], { idempotencyKey: `request ${store.log.length}` })
  for (const [i, [type, ...values]] of HISTORIES.entries()) {
    const [first, ...later] = values.map((value) => ({ value: JSON.stringify(value) }))
    const [{ version: created }] = await merge(`k${i}`, type, { version: 0 }, first)
    for (const incoming of later) await merge(`k${i}`, type, { version: created }, incoming)
  }
  await merge('k6', 'map<lww>', { version: 0 }, { value: '{"b":["first write",1,"a"]}' })
  await merge('k7', 'record{b:set,a:counter}', { version: 0 }, { value: '{"a":1}' })
  await merge('k0', 'list', { value: '[]' }, { value: '[1e999]' })
  for (const incoming of [{ value: '{' }, { delta: [[0, 99]] }, { delta: 1 }]) await merge('k0', 'list', { value: '[]' }, incoming)
  return { version, log: store.log, hash: store.machine.hash() }
}

async function directory() {
  const store = storeOf('vkv/6')
  const dir = mkdtempSync(join(tmpdir(), 'coppice-'))
  const shelf = await copies(store, { dir, onConflict() {} })
  const [trip, never, till, inFlight, synced] = await Promise.all(
    [['trip', 'record{cost:counter,notes:text}'], ['never', 'set'], ['till', 'counter'], ['in flight', 'text'], ['synced', 'counter']].map(
      ([key, type]) => shelf.open(key, parseType(type)),
    ),
  )
  trip.edit((t) => (t.cost.add(3), t.notes.set(long(''))))
  inFlight.edit((t) => t.set(long('')))
  for (const copy of [till, synced]) copy.edit((n) => n.add(1))
  await shelf.sync()
  trip.edit((t) => t.cost.add(4))
  never.edit((s) => s.add('offline'))
  await shelf.txn((t) => t.edit(till, (n) => n.add(10 * t.read(till))))
  inFlight.edit((t) => t.splice(0, 0, 'once\n'))
  store.losesAnswers = true
  await inFlight.sync().catch(() => undefined)
  await shelf.close()
  const names = readdirSync(dir).filter((name) => name.endsWith('.json'))
  const files = Object.fromEntries(names.map((name) => [name, readFileSync(join(dir, name), 'utf8')]))
  rmSync(dir, { recursive: true })
  return { savedAtMs: Date.now(), log: store.log, files }
}

const replays = [await replay('vkv/4'), await replay('vkv/5'), await replay('vkv/6')]
writeFileSync(new URL('legacy-merges.json', import.meta.url), JSON.stringify({ replays, directory: await directory() }))
