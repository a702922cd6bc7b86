// Programs in which a few clients compete for a lock, an election or the permits of a semaphore. They observe who is
// granted what and when, whose writes are fenced, and which holders believe that they still hold.
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'
import { outcomeOf } from '../outcome.mjs'

export const since = '0.2.0'
export const CALLS = ['acquire', 'burst', 'giveUp', 'write', 'extend']

const CLIENTS = ['a', 'b', 'c']
const NAME = 'jobs'
const TTL_MS = 5_000
const BURST_HOLD_MS = 6
/** A dead waiter leaves the queue within ten seconds, and each dead holder or waiter may delay the next by a ttl. */
const AFTER_KILL_MS = 16_000

export function draw(d) {
  const replicas = d.chance(0.15) ? 3 : 1
  const primitive = d.has('0.5.0') && d.chance(0.6) ? 'permit' : d.pick(['lock', 'lock', 'elect'])
  const limit = primitive === 'permit' ? d.int(1, 3) : 1
  const alive = new Set(CLIENTS)
  const holds = []
  const request = () => ({ ...(primitive === 'permit' && { weight: d.pick([1, 1, d.int(1, limit)]) }) })
  const call = (id, client) =>
    d.oneOf(
      [
        4,
        () => (
          holds.push({ client, hold: id }),
          {
            action: 'acquire',
            hold: id,
            wait: d.pick([0, 460, '10m', d.has('0.8.0') ? Infinity : '10m']),
            ...request(),
          }
        ),
      ],
      [
        3,
        () => ({
          action: 'burst',
          requests: d.times(2, 6, () => ({ ...request(), afterTurns: d.pick([0, 0, 0, 1, 3]) })),
        }),
      ],
      [
        holds.length > 0 && 5,
        () => ({ action: 'giveUp', ...holds.splice(d.int(0, Math.min(1, holds.length - 1)), 1)[0] }),
      ],
      [holds.length > 0 && 2, () => ({ action: d.pick(['write', 'write', 'extend']), ...d.pick(holds) })],
      [primitive === 'lock' && 0.5, () => ({ action: 'takeAway', forMs: TTL_MS })],
    )
  const steps = d.times(8, 18, (id) => {
    const client = d.pick([...alive])
    if (alive.size > 1 && d.chance(0.05)) {
      alive.delete(client)
      return d.chance(0.5)
        ? { action: 'close', client, forMs: 1_200 }
        : { fault: { kind: 'kill', client }, forMs: AFTER_KILL_MS }
    }
    const step = { client, forMs: d.pick([200, 200, 600]), ...call(id, client) }
    // A short wait would race with the recovery.
    const mayFail = replicas > 1 && !Number.isFinite(step.wait) && d.chance(0.15)
    return mayFail ? { ...step, fault: drawServerFault(d), forMs: RECOVERY_MS } : step
  })
  // In the end all holders leave, so that every waiter is served.
  steps.push(...holds.map((hold) => ({ action: 'giveUp', ...hold, forMs: 200 })))
  const suspend = d.has('0.7.0') && d.chance(0.4)
  return { replicas, clients: CLIENTS, primitive, limit, suspend, hasStates: d.has('0.7.0'), steps }
}

export async function start(run) {
  await run.start()
  const { primitive, limit, suspend, hasStates } = run.program
  // The first permit may wait for the group to switch its format. Each client still makes its first request later.
  if (primitive === 'permit')
    await (await run.cluster.connect()).semaphore('first', { limit }).withPermit(() => undefined)
  if (suspend) await (await (await run.cluster.connect()).lock('first', { suspend })).release()
  /** The requests by the id of their step, each with its `abort` and, once it is granted, with `held`. */
  const holds = new Map()
  let lastToken = 0

  function acquire(db, { weight, wait }, signal) {
    const options = { ttl: TTL_MS, wait, signal, ...(suspend && { suspend }) }
    if (primitive === 'permit') return db.semaphore(NAME, { limit }).acquire({ ...options, weight })
    return primitive === 'lock' ? db.lock(NAME, options) : db.elect(NAME, options)
  }
  const release = (held) => (primitive === 'elect' ? held.resign() : held.release())

  const actions = {
    async acquire(db, step) {
      const hold = { client: step.client, abort: new AbortController(), states: [] }
      holds.set(step.hold, hold)
      const { token, taken } = (hold.held = await acquire(db, step, hold.abort.signal))
      if (hasStates) hold.held.onState((state) => hold.states.push(state))
      const isNewest = token > lastToken
      lastToken = Math.max(token, lastToken)
      // Permits that are held together have no order, and a permit's `taken` has no meaning.
      return { ...(limit === 1 && { isNewest }), ...(primitive === 'lock' && { taken }) }
    },
    /** Makes several requests, a few turns of the event loop apart. Each holder releases after a moment. */
    async burst(db, { requests }) {
      const serve = async (request) => {
        const held = await acquire(db, { ...request, wait: '10m' })
        const servedMs = run.elapsedMs
        await new Promise((resolve) => setTimeout(resolve, BURST_HOLD_MS))
        await release(held)
        return servedMs
      }
      const serving = []
      for (const request of requests) {
        for (let i = 0; i < request.afterTurns; i++) await new Promise(setImmediate)
        serving.push(outcomeOf(() => serve(request)))
      }
      const outcomes = (await Promise.all(serving)).map(({ value }) => value)
      const errors = outcomes.flatMap(({ error }) => error ?? [])
      // A request that still waited when its client closed must not have been overtaken either.
      const times = outcomes.flatMap(({ result, error }) => result ?? (error === 'CLOSED' ? Infinity : []))
      // Permits that are granted together may be reported in any order.
      return {
        errors,
        isInCallOrder: times.every((ms, i) => i === 0 || ms === Infinity || ms > times[i - 1] - BURST_HOLD_MS / 2),
      }
    },
    async giveUp(_, step) {
      const hold = holds.get(step.hold)
      holds.delete(step.hold)
      return hold?.held === undefined ? hold?.abort.abort() : release(hold.held)
    },
    write: async (_, step) => (await holds.get(step.hold)?.held?.kv.put('state', `${step.id}`))?.value,
    extend: async (_, step) => void (await holds.get(step.hold)?.held?.extend?.(TTL_MS)),
    takeAway: (db) => db.releaseLock(NAME),
    close: (db) => db.close(),
  }

  function probe(step) {
    const holding = [...holds].filter(
      ([, { client, held }]) => !run.killed.has(client) && held?.signal.aborted === false,
    )
    run.observe(`holders after step ${step.id}`, [NAME], { step: step.id, value: holding.map(([id]) => id) })
    if (!hasStates) return
    const states = [...holds.values()]
      .filter(({ client }) => !run.killed.has(client))
      .map((hold) => [run.clients.get(hold.client).state, hold.held?.state, hold.states])
    run.observe(`states after step ${step.id}`, [NAME], { step: step.id, value: states })
  }
  return {
    act: (step) => run.call(step, [NAME], () => actions[step.action](run.clients.get(step.client), step)),
    probe,
  }
}
