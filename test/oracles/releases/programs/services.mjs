// Programs that use `withLocks`, `drain`, `failFast`, `children`, `sizes`, conditions on plain JSON and `cluster.advance`. A release
// without such a call runs a model of it, built from older calls. The comparison then shows that each call does what its model does.
import { sleep } from '../clock.mjs'
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'

export const since = '0.7.0'
export const CALLS = ['contend', 'put', 'advance', 'drain', 'list', 'compare']

const CLIENTS = ['a', 'b', 'c']
const NAMES = ['x', 'y', 'z']
const HOLD_MS = 6
const WORK_MS = 1_500
/** Every step is a whole number of these, and every ttl ends halfway, so no key expires near a read. */
const UNIT_MS = RECOVERY_MS
const MAX_UNITS = 3
const PATHS = ['a', 'a/', 'a/1', 'a/1/x', 'a//2', 'a0', 'b/é', 'b/é/😀']
/** Each row has the spellings of one value, and begins with that of `JSON.stringify`. */
const SPELLINGS = [
  ['{"a":1,"b":[2]}', '{ "b": [2.0], "a": 1e0 }'],
  ['{"a":1}', '{"a":0,"\\u0061":1}'],
  ['"é"', ' "\\u00e9"'],
]

export function draw(d) {
  const replicas = d.chance(0.4) ? 3 : 1
  const names = () => d.times(1, 4, () => d.pick(NAMES))
  const listOptions = () => ({
    prefix: `tree/${d.pick(['', 'a', 'a/'])}`,
    reverse: d.chance(0.3),
    pageSize: d.int(1, 3),
  })
  // Before 0.9.0, a verdict could depend on the spelling.
  const pair = () => [d.pick(SPELLINGS)[d.has('0.9.0') ? d.int(0, 1) : 0], JSON.parse(d.pick(SPELLINGS)[0])]
  const steps = d.times(8, 12, () => {
    const client = d.pick(CLIENTS)
    const fault = replicas > 1 && d.chance(0.5) ? { fault: drawServerFault(d) } : {}
    const ttl = (d.int(0, MAX_UNITS) + 0.5) * UNIT_MS
    const step = d.oneOf(
      [3, () => ({ action: 'contend', callers: d.times(2, 5, () => [d.pick(CLIENTS), names()]), ...fault })],
      [3, () => ({ action: 'put', key: d.pick(NAMES), ...('fault' in fault ? fault : { ttl }) })],
      [2, () => ({ action: 'advance', ms: d.int(1, MAX_UNITS) * UNIT_MS, forMs: undefined })],
      [2, () => ({ action: 'drain', names: names() })],
      [2, () => ({ action: 'list', keys: d.times(2, 6, () => d.pick(PATHS)), options: listOptions(), ...fault })],
      [2, () => ({ action: 'compare', pairs: d.times(2, 4, pair), isKeyed: d.chance(0.5), ...fault })],
    )
    return { client, forMs: UNIT_MS, ...step }
  })
  return { replicas, clients: [], steps }
}

function nestedLocks(db, [name, ...rest], options, work, guards = []) {
  if (name === undefined) return work({ kv: db.kv.guarded(guards) })
  return db.withLock(name, options, (lock) => nestedLocks(db, rest, options, work, [...guards, lock.guard]))
}

async function collect(iterable, pick = (item) => item) {
  const items = []
  for await (const item of iterable) items.push(pick(item))
  return items
}

async function modelOfLists(kv, options) {
  const entries = await collect(kv.range(options))
  const folderOf = ({ key }) => key.slice(0, key.indexOf('/', options.prefix.length) + 1 || undefined)
  return [[...new Set(entries.map(folderOf))], entries.map(({ key, value }) => [key, Buffer.byteLength(value)])]
}

export async function start(run) {
  await run.start()
  const { cluster, clients } = run
  const hasCalls = cluster.advance !== undefined
  // Without `failFast`, no call fails in an ordinary failover.
  const connect = (name) => cluster.connect({ name, ...(hasCalls && { failFast: true }) })
  for (const name of CLIENTS) clients.set(name, await connect(name))
  const withLocks = (db, names, work) =>
    hasCalls
      ? db.withLocks(names, { wait: '1m' }, work)
      : nestedLocks(db, [...new Set(names)].sort(), { wait: '1m' }, work)
  const observer = await cluster.connect({ name: 'observer' })
  // The first condition makes the group switch its format. During a fault, the client would evaluate it instead (O4).
  await observer.kv.json().condPut('json', 0, 0)

  const actions = {
    /** Each caller increments the counters of its locks in two steps, so an overlap would lose an increment. */
    async contend(_, { callers }) {
      const add = async (kv, key) => {
        const count = Number((await kv.get(key)) ?? 0)
        await sleep(HOLD_MS)
        await kv.put(key, `${count + 1}`)
      }
      const work =
        (names) =>
        ({ kv }) =>
          Promise.all([...new Set(names)].map((name) => add(kv, `count/${name}`)))
      await Promise.all(callers.map(([client, names]) => withLocks(clients.get(client), names, work(names))))
      return observer.kv.getMany(NAMES.map((name) => `count/${name}`))
    },
    put: async (db, { id, key, ttl }) => (await db.kv.put(key, `${id}`, { ttl })).value,
    async advance(_, { ms }) {
      await (hasCalls ? cluster.advance(ms) : sleep(ms))
      return observer.kv.getMany(NAMES)
    },
    async list({ kv }, { id, keys, options }) {
      for (const key of keys) await kv.put(`tree/${key}`, key.repeat(id))
      if (!hasCalls) return modelOfLists(kv, options)
      return [await collect(kv.children(options)), await collect(kv.sizes(options), ({ key, bytes }) => [key, bytes])]
    },
    /** Unawaited conditions keep their order since 0.10.0. The model awaits each call. */
    async compare({ kv }, { id, pairs, isKeyed }) {
      const json = kv.json()
      const keyed = (name) => (isKeyed ? { idempotencyKey: `${name} of ${id}` } : {})
      const calls = pairs.flatMap(([stored, compared], i) => [
        () => kv.put('json', stored),
        () =>
          json
            .txn()
            .if('json', { valueNot: compared })
            .put('unequal', i)
            .commit(keyed(`txn ${i}`)),
        () => json.condPut('json', compared, null, keyed(`condPut ${i}`)),
      ])
      const results = []
      for (const call of calls) results.push(hasCalls ? call() : await call())
      return (await Promise.all(results)).map(({ ok }) => ok)
    },
    /** Drains a new client while it works under locks and watches. */
    async drain(_, { id, names }) {
      const db = await connect('drained')
      const watch = db.kv.watch('nothing')
      const watching = (async () => {
        for await (const event of watch) if (event.type !== 'sync') return event
      })()
      let drained
      const working = withLocks(db, names, async ({ kv }) => {
        drained = hasCalls
          ? db.drain()
          : watch
              .return()
              .then(() => working)
              .then(() => db.close())
        await sleep(WORK_MS)
        return (await kv.put('work', `${id}`)).value
      })
      const results = [await working, await watching, await drained, db.state]
      return [...results, await observer.withLock(names[0], { wait: 0 }, ({ taken }) => taken)]
    },
  }

  async function act(step) {
    const work = () => actions[step.action](clients.get(step.client), step)
    if (step.action !== 'advance') return run.call(step, NAMES, work)
    // The model takes the time that `advance` skips, so only the result is compared.
    run.observe(`step ${step.id}`, NAMES, { step: step.id, value: { result: await work() } })
  }
  return { act }
}
