// Programs that use `withLocks`, `drain`, `failFast` and `cluster.advance`. A release without such a call runs a model of
// it, built from older calls. The comparison then shows that each call does what its model does.
import { sleep } from '../clock.mjs'
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'

export const since = '0.7.0'
export const CALLS = ['contend', 'put', 'advance', 'drain']

const CLIENTS = ['a', 'b', 'c']
const NAMES = ['x', 'y', 'z']
const HOLD_MS = 6
const WORK_MS = 1_500
/** Every step is a whole number of these, and every ttl ends halfway, so no key expires near a read. */
const UNIT_MS = RECOVERY_MS
const MAX_UNITS = 3

export function draw(d) {
  const replicas = d.chance(0.4) ? 3 : 1
  const names = () => d.times(1, 4, () => d.pick(NAMES))
  const steps = d.times(6, 10, () => {
    const client = d.pick(CLIENTS)
    const fault = replicas > 1 && d.chance(0.5) ? { fault: drawServerFault(d) } : {}
    const ttl = (d.int(0, MAX_UNITS) + 0.5) * UNIT_MS
    const step = d.oneOf(
      [3, () => ({ action: 'contend', callers: d.times(2, 5, () => [d.pick(CLIENTS), names()]), ...fault })],
      [3, () => ({ action: 'put', key: d.pick(NAMES), ...('fault' in fault ? fault : { ttl }) })],
      [2, () => ({ action: 'advance', ms: d.int(1, MAX_UNITS) * UNIT_MS, forMs: undefined })],
      [2, () => ({ action: 'drain', names: names() })],
    )
    return { client, forMs: UNIT_MS, ...step }
  })
  return { replicas, clients: [], steps }
}

function nestedLocks(db, [name, ...rest], options, work, guards = []) {
  if (name === undefined) return work({ kv: db.kv.guarded(guards) })
  return db.withLock(name, options, (lock) => nestedLocks(db, rest, options, work, [...guards, lock.guard]))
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
