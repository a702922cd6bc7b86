// Bounds the size of records. Generated commands move, copy and edit long random values. Each step counts the places that
// it changes and the content that it invents, and the record may not be much larger than those two explain.
import { expectSame } from './compare.mjs'
import { loadInto, snapshotOf } from './replica.mjs'
import { print, randomFrom, treeOf } from './values.mjs'

const COMMANDS_PER_SEED = 6
const BYTES_PER_RECORD = 100
/** Enough for two paths and a few short fields. Every long value and every document is several times as large. */
const BYTES_PER_PLACE = 150
const BYTES_PER_EDIT = 50
const LETTERS = [...'abcdefghijklmnopqrstuvwxyz é😀😁\ufeff']

const times = (length, make) => Array.from({ length }, (_, i) => make(i))
const textFrom = (r, length = 1_500 + r.int(500)) => times(length, () => r.pick(LETTERS)).join('')
const bytesFrom = (r) => r.pick([Buffer, Uint8Array]).from(times(2_000, () => r.int(256)))

const documentFrom = (r) => ({
  ...Object.fromEntries(times(r.pick([0, 30, 70]), (i) => [`field${i}`, textFrom(r, 12)])),
  text: textFrom(r),
  scan: bytesFrom(r),
  lines: times(20, () => ({ cents: r.int(1e6), at: new Date(r.int(1e9)), tags: new Set([r.int(99)]) })),
})

const stateFrom = (r) => ({
  open: new Map(times(4, (i) => [i, documentFrom(r)])),
  queue: times(COMMANDS_PER_SEED + 3, () => textFrom(r)),
  byUrl: new Map(times(3, (i) => [textFrom(r), { visits: i }])),
  numbers: times(r.pick([300, 600]), () => r.int(1e9)),
  filter: r.chance(0.5) ? new Uint8Array(8_000) : bytesFrom(r),
  lines: times(100, (i) => `{"level":"info","message":"request served","id":${1e6 + r.int(1e6)},"n":${i % 7}}`).join(
    '\n',
  ),
  shelf: { map: new Map(), list: [], object: {} },
})

/** Inserts, deletes or overwrites a few characters in several places. */
function edited(text, { r, cost, invent }) {
  const letters = [...text]
  const edits = 1 + r.int(6)
  for (let i = 0; i < edits; i++)
    letters.splice(Math.floor(((i + 0.5) * letters.length) / edits), r.int(9), invent(r.int(9)))
  cost.edits += edits
  return letters.join('')
}

const STEPS = {
  archive(s, { store }) {
    for (const [id, document] of [...s.open].slice(2)) {
      store({ ...document, closedAt: 5 })
      s.open.delete(id)
    }
  },
  alias: (_, { store, document }) => store(document),
  spread: (_, { store, document }) => store({ id: 1, ...document }),
  clone: (s, { r, store, document }) => store(structuredClone(r.pick([document.lines, s.byUrl, s.numbers, s.queue]))),
  pick: (_, { store, document }) => store({ body: document.text, image: Buffer.from(document.scan) }, 2),
  quote: (_, { store, document, invent }) => store(invent(20) + document.text + invent(20)),
  excerpt: (_, { store, document }) =>
    store([[...document.text].slice(200, 1_200).join(''), document.scan.slice(77)], 2),
  join: (s, { store, document }) => store([s.queue[0], document.text, s.queue[1]].join('\n'), 3),
  concat: (s, { store }) => store(Buffer.concat([s.open.get(0).scan, s.open.get(1).scan]), 2),
  dequeue: (s, { r, store }) => store(r.pick([() => s.queue.shift(), () => s.queue.splice(2, 1)[0]])()),
  filter: (s, { store }) => store(s.numbers.filter((_, i) => i % 100 !== 7)),
  keys: (s, { store }) => store(new Set(s.byUrl.keys()), 3),
  asKey: (_, { store, document }) => store({ [document.text]: 1 }),
  revise: (_, p) => p.store({ ...p.document, text: edited(p.document.text, p) }),
  edit: (_, p) => (p.document.text = edited(p.document.text, p)),
  swap: (s, { document }) => ([s.queue[0], document.text] = [document.text, s.queue[0]]),
  rotate: (s, { invent }) => (s.lines = `${s.lines.slice(s.lines.indexOf('\n') + 1)}\n${invent(60)}`),
  visit(s, { cost }) {
    for (const page of s.byUrl.values()) page.visits += ++cost.places
  },
  broadcast(_, { r, store, invent }) {
    const [text, isPersonal] = [invent(1_000), r.chance(0.5)]
    times(6, (i) => store({ text: isPersonal ? `Dear ${9 ** i}, ${text} Bye, ${i}` : text }))
  },
  setBits(s, { r, cost }) {
    for (; cost.edits < 7; cost.edits++) s.filter[r.int(s.filter.length)] ^= 1 << r.int(8)
  },
}

/** Runs the named steps, and returns the most bytes that their record may have. */
function run(state, { names, seed }) {
  const r = randomFrom(seed)
  const cost = { places: 1, edits: 0, bytes: 0 }
  const invent = (length) => {
    const text = textFrom(r, length)
    cost.bytes += Buffer.byteLength(text)
    return text
  }
  const store = (value, places = 1) => {
    const { map, list, object } = state.shelf
    cost.places += places
    r.pick([() => map.set(r.int(3), value), () => list.push(value), () => (object[r.pick(['a', 'b'])] = value)])()
  }
  for (const name of names) STEPS[name](state, { r, cost, invent, store, document: state.open.get(r.int(2)) })
  return BYTES_PER_RECORD + cost.places * BYTES_PER_PLACE + cost.edits * BYTES_PER_EDIT + cost.bytes
}

/** Throws at the first record that is too large, or that gives a backup another state than plain JavaScript has. */
export function checkSizes(seed, newReplica, counts) {
  const r = randomFrom(seed ^ 0x5eed)
  const initial = () => stateFrom(randomFrom(seed))
  const replica = newReplica(seed, { initial, run, aliases: 'copy', maxDrafts: r.pick([3, undefined]) })
  let state = initial()
  for (let i = 1; i <= COMMANDS_PER_SEED; i++) {
    // The last command has steps that read each other's results. Their costs do not add up, so it has no bound.
    const names = times(i === COMMANDS_PER_SEED ? 4 : 1, () => r.pick(Object.keys(STEPS)))
    const input = { names, seed: r.int(2 ** 32) }
    const bound = run(state, input)
    state = treeOf(state)
    counts.commands++
    expectSame(`the reply to ${names}`, print(replica.call('run', input)), print({ kind: 'done', value: bound }))
    expectSame(`the backup's hash after ${names}`, replica.backup.hash(), replica.machine.hash())
    const { outcomeBytes } = replica.last
    if (names.length === 1 && outcomeBytes > bound)
      throw new Error(`${names} logs ${outcomeBytes} bytes, and may log ${bound}`)
    if (r.chance(0.1)) loadInto(replica.backup, snapshotOf(replica.backup).finish())
  }
  expectSame("the backup's state", replica.ask('state', undefined, replica.backup).value, print(state))
}
