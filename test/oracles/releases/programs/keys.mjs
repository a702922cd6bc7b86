// Programs in which a few clients write a few keys with ttls, sessions and registrations. After each step an observer
// reads all keys, and it watches them throughout.
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'
import { outcomeOf } from '../outcome.mjs'

export const since = '0.2.0'

const CLIENTS = ['a', 'b', 'c']
const KEYS = ['k/1', 'k/2']
/** Steps begin at multiples of 200 ms, so these ttls never end while a step or a read runs. */
const TTLS = [420, 1_220, '1h', '1h']
const SESSION_TTL_MS = 5_000

export function draw(d) {
  const replicas = d.chance(0.15) ? 3 : 1
  const alive = new Set(CLIENTS)
  const sessions = []
  let registrations = []
  const lifetime = () =>
    d.oneOf(
      [4, () => ({})],
      [4, () => ({ ttl: d.pick(TTLS) })],
      [1, () => ({ ttl: 'keep' })],
      [sessions.length > 0 && 3, () => ({ session: d.pick(sessions).session })],
    )
  const write = (id, key = d.pick(KEYS)) =>
    d.oneOf(
      [4, () => ({ action: 'put', key, value: `${id}`, ...lifetime() })],
      [1, () => ({ action: 'putMany', keys: KEYS, value: `${id}`, ...lifetime() })],
      [1, () => ({ action: 'txn', key, value: `${id}`, ...lifetime() })],
      [1, () => ({ action: 'increment', key, ...(d.chance(0.5) && { ttl: d.pick(TTLS) }) })],
      [1, () => ({ action: 'delete', key })],
    )
  const remember = (list, handle) => (list.push(handle), handle)
  // Most calls concern the key of the latest registration, so that other writes meet it.
  const call = (id, client, key = (d.chance(0.7) && registrations.at(-1)?.key) || d.pick(KEYS)) =>
    d.oneOf(
      [8, () => ({ ...write(id, key), ...(d.chance(0.15) && { idempotencyKey: `${key} ${d.int(1, 2)}` }) })],
      [
        3,
        () => ({
          action: d.pick(['update', 'condPut', 'putIfAbsent', 'putIfVersion']),
          key,
          value: `${id}`,
          ...lifetime(),
        }),
      ],
      [1, () => ({ action: d.pick(['deleteRange', 'deleteMany']), keys: KEYS })],
      [1, () => ({ action: 'updateToNothing', key })],
      [
        d.has('0.3.0') && 1,
        () => ({ action: 'burst', keys: KEYS, writes: d.times(2, 5, (index) => write(100 * id + index)) }),
      ],
      [2, () => ({ action: 'openSession', ...remember(sessions, { client, session: id }) })],
      [sessions.length > 0 && 1.5, () => ({ action: d.pick(['closeSession', 'revokeSession']), ...d.pick(sessions) })],
      // Two registrations of one key would race to write it again.
      [
        d.has('0.5.0') && !registrations.some((each) => each.key === key) && (registrations.length === 0 ? 10 : 2),
        () => ({ action: 'register', value: `${id}`, ...remember(registrations, { client, key, registration: id }) }),
      ],
      [registrations.length > 0 && 1, () => ({ action: 'reregister', value: `${id}`, ...d.pick(registrations) })],
      [registrations.length > 0 && 7, () => ({ action: 'unregister', ...registrations.pop() })],
    )
  const steps = d.times(20, 30, (id) => {
    const client = d.pick([...alive])
    if (alive.size > 1 && d.chance(0.03)) {
      alive.delete(client)
      registrations = registrations.filter((each) => each.client !== client)
      return d.chance(0.5)
        ? { action: 'close', client, forMs: 200 }
        : { fault: { kind: 'kill', client }, forMs: SESSION_TTL_MS + 2_000 }
    }
    const step = { client, ...call(id, client), forMs: d.pick([200, 200, 200, 600, 1_400]) }
    if (replicas > 1 && d.chance(0.1)) return { ...step, fault: drawServerFault(d), forMs: RECOVERY_MS }
    return { ...step, ...(d.has('0.5.0') && step.action in WRITES && d.chance(0.2) && { mirrors: true }) }
  })
  return { replicas, clients: [...CLIENTS, 'observer'], steps }
}

const WRITES = {
  put: (kv, { key, value }, options) => kv.put(key, value, options),
  putMany: (kv, { keys, value }, { idempotencyKey, ...lifetime }) =>
    kv.putMany(
      keys.map((key) => ({ key, value, ...lifetime })),
      { idempotencyKey },
    ),
  txn: (kv, { key, value }, { idempotencyKey, ...lifetime }) =>
    kv.txn().put(key, value, lifetime).commit({ idempotencyKey }),
  increment: (kv, { key }, options) => kv.increment(key, 1, options),
  delete: (kv, { key }, options) => kv.delete(key, options),
  deleteMany: (kv, { keys }) => kv.deleteMany(keys),
  deleteRange: (kv) => kv.deleteRange({ prefix: 'k/' }),
  update: (kv, { key, value }, options) => kv.update(key, (old) => `${Number(old ?? 0) + Number(value)}`, options),
  updateToNothing: (kv, { key }) => kv.update(key, () => undefined),
  condPut: async (kv, { key, value }, options) => kv.condPut(key, await kv.get(key), value, options),
  putIfAbsent: (kv, { key, value }, options) => kv.put(key, value, { ...options, ifVersion: 0 }),
  putIfVersion: async (kv, { key, value }, options) =>
    kv.put(key, value, { ...options, ifVersion: (await kv.getEntry(key))?.version ?? 0 }),
}

export const CALLS = [
  ...Object.keys(WRITES),
  'burst',
  'openSession',
  'closeSession',
  'revokeSession',
  'register',
  'reregister',
  'unregister',
]

/** Leaves out the positions in the log, which depend on the entries that a release writes for itself. */
function summaryOf(result) {
  if (result === undefined) return undefined
  const { ok, value, existed, deleted, current } = result
  return JSON.parse(JSON.stringify({ ok, value, existed, deleted, current: current?.value }))
}

export async function start(run) {
  await run.start()
  const observer = run.clients.get('observer').kv
  // The first use of a feature may wait for the group to switch its format, which would shift the first ttls.
  await observer.increment('first')
  await observer.put('first', '', { ttl: 'keep' })
  await (await observer.register?.('first', ''))?.close()
  const [sessions, registrations, mirrors] = [new Map(), new Map(), new Map()]
  for (const { client } of run.program.steps.filter((step) => step.mirrors))
    if (!mirrors.has(client)) mirrors.set(client, await run.clients.get(client).kv.mirror('k/'))
  const write = (kv, step) => {
    const options = { ttl: step.ttl, session: sessions.get(step.session)?.id, idempotencyKey: step.idempotencyKey }
    return WRITES[step.action](kv, step, JSON.parse(JSON.stringify(options)))
  }
  const actions = {
    // The writes of one connection take effect in call order.
    burst: ({ kv }, { writes }) =>
      Promise.all(writes.map(async (each) => (await outcomeOf(async () => summaryOf(await write(kv, each)))).value)),
    openSession: async (db, step) => void sessions.set(step.session, await db.session({ ttl: SESSION_TTL_MS })),
    closeSession: (_, step) => sessions.get(step.session)?.close(),
    revokeSession: (db, step) => sessions.has(step.session) && db.revokeSession(sessions.get(step.session).id),
    register: async ({ kv }, { key, value, registration }) =>
      void registrations.set(registration, await kv.register(key, value, { ttl: SESSION_TTL_MS })),
    reregister: (_, step) => registrations.get(step.registration)?.update(step.value),
    unregister: (_, step) => registrations.get(step.registration)?.close(),
    close: (db) => db.close(),
  }

  async function act(step) {
    const db = run.clients.get(step.client)
    // A repeated idempotency key can return the result of a write to both keys.
    const scopes = step.idempotencyKey === undefined ? (step.keys ?? [step.key ?? `step ${step.id}`]) : KEYS
    if (step.action in actions) return run.call(step, scopes, () => actions[step.action](db, step))
    const mirror = step.mirrors && mirrors.get(step.client)
    let result
    const outcome = await run.call(step, scopes, async () => summaryOf((result = await write(db.kv, step))))
    if (!mirror) return
    const reflected = async () => {
      // Before `waitFor` existed, a program could only give the mirror some time.
      await (mirror.waitFor?.(result) ?? new Promise((resolve) => setTimeout(resolve, 5)))
      // A registration may write a deleted key again at any moment.
      return scopes.map((key) => step.value !== undefined && result?.ok !== false && mirror.get(key))
    }
    if ('result' in outcome) await run.call(step, scopes, reflected, ', mirror')
  }

  const events = new Map(KEYS.map((key) => [key, []]))
  const watching = outcomeOf(async () => {
    for await (const { type, key, value } of observer.watch('k/'))
      events.get(key)?.push(value === undefined ? type : `${type} ${value}`)
  })
  void watching.then(({ value, note }) => run.observe('the end of the watch', KEYS, { value, note }))

  const probe = (step) =>
    KEYS.map(async (key) => {
      const entry = await observer.getEntry(key)
      const value = { value: entry?.value, expires: entry?.ttlMs !== undefined, events: events.get(key).splice(0) }
      run.observe(`${key} after step ${step.id}`, [key], { step: step.id, value, ms: entry?.ttlMs })
    })
  return { act, probe }
}
