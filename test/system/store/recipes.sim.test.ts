// The mirror, discovery, the semaphore and `withLocks` against plain models, under the simulator's random faults of servers,
// and with clients that are partitioned, paused and killed.
import { expect, test } from 'vitest'
import { CoppiceError } from '@coppice/protocol'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSeed, type RunOptions } from '@coppice/sim'
import { Db, type HeldLock, type HeldLocks, type Mirror, type Registration } from '@coppice/vkv/core'
import { OP_ACQUIRE_PERMIT } from '../../../packages/vkv/src/core/wire/operations/operations.ts'
import { rounds } from '../../kit/rounds.mjs'

const SEEDS = Array.from({ length: rounds(4, 200) }, (_, i) => i + 1)
const HEAL_MS = 10_000
const PATIENT = { timeout: '10m' }
/** A plan in which the group switches to the newest version of the store. */
const NEWEST_STORE = { counts: true, programs: 'newest' }

type Sleep = (ms: number) => Promise<void>

/** Repeats a call that fails for a full disk or an expired client session. */
async function persist<T>(sleep: Sleep, call: () => Promise<T>): Promise<T> {
  for (; ; await sleep(100)) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof CoppiceError) || !(error.retryable || error.code === 'SESSION_EXPIRED')) throw error
    }
  }
}

/** Reports each answered request for a permit. */
function interceptPermits({ clerk }: Db, onAnswer: () => void): void {
  const submit = clerk.submit.bind(clerk)
  clerk.submit = (operation, options) => {
    if (operation[0] !== OP_ACQUIRE_PERMIT) return submit(operation, options)
    return submit(operation, options).then((reply) => (onAnswer(), reply))
  }
}

function stageOf(...[cluster, , { tasks }]: Parameters<NonNullable<RunOptions['scenario']>>) {
  const { kernel, network, random } = cluster
  let clients = 0
  return {
    random,
    isOver: () => cluster.healed,
    /** Runs a client process. `onKill` makes it mortal. */
    client(body: (db: Db, sleep: Sleep, pause: (ms: number) => void) => Promise<void>, onKill?: () => void): void {
      const { host, clerk } = tasks.connect(`recipe${clients++}`)
      tasks.run(host, () =>
        body(
          new Db(clerk, { text: nodeText }),
          (ms) => host.sleep(ms),
          (ms) => host.pause(ms),
        ),
      )
      const link = (how: 'block' | 'unblock') => {
        for (const name of cluster.names) {
          network[how](host.id, name)
          network[how](name, host.id)
        }
      }
      const at = (act: () => void) => kernel.at(random.between(2_000, HEAL_MS - 4_000), () => cluster.healed || act())
      at(() => host.pause(random.between(100, 1_500)))
      at(() => {
        link('block')
        kernel.after(random.pick([500, 4_000]), () => link('unblock'))
      })
      if (onKill !== undefined) at(() => (tasks.kill(host), onKill()))
    },
  }
}

async function simulate(seed: number, play: (stage: ReturnType<typeof stageOf>) => void, more = {}): Promise<void> {
  const scenario: RunOptions['scenario'] = (cluster, nemesis, workload) => {
    nemesis.start()
    play(stageOf(cluster, nemesis, workload))
  }
  const plan = { clients: 0, healMs: HEAL_MS, changeLogBytes: 3_000, ...more }
  const { violation } = await runSeed(seed, {
    ports: { bytes: nodeBytes, text: nodeText },
    scenario,
    plan,
    quick: true,
  })
  expect(violation, `seed ${seed}`).toBeUndefined()
}

test('a mirror always shows the store at its index, through failovers and compactions', async () => {
  const KEYS = ['a', 'b', 'y', 'z']
  let [reloads, disconnections] = [0, 0]
  for (const seed of SEEDS) {
    const log: { version: number; state: Record<string, string> }[] = []
    const seen: { index: number; state: object }[] = []
    await simulate(seed, ({ client, random, isOver }) => {
      let last = Infinity
      client(async ({ kv }, sleep) => {
        // These keys put a page boundary between the others.
        await persist(sleep, () =>
          kv.putMany(
            Array.from({ length: 1_000 }, (_, i) => ({ key: `m${i}`, value: '' })),
            PATIENT,
          ),
        )
        do {
          const [first, second, gone] = [random.pick(KEYS), random.pick(KEYS), random.pick(KEYS)]
          const value = String(log.length).padEnd(200)
          const txn = kv.txn().put(first, value).put(second, value).delete(gone).put('n', '')
          const { version } = await persist(sleep, () => txn.commit({ ...PATIENT, idempotencyKey: `${log.length}` }))
          const state = { ...log.at(-1)?.state, [first]: value, [second]: value }
          delete state[gone]
          log.push({ version, state })
          await sleep(random.pick([0, 0, 0, 100]))
        } while (!isOver())
        last = log.at(-1)!.version
      })
      const look = (mirror: Mirror<string>) => {
        const state = Object.fromEntries(KEYS.map((key) => [key, mirror.get(key)]))
        seen.push({ index: mirror.index, state })
      }
      client(async ({ kv }, sleep) => {
        while (!isOver()) {
          using mirror = await kv.mirror('', PATIENT)
          look(mirror)
          await sleep(400)
        }
      })
      for (let i = 0; i < 3; i++)
        client(async ({ kv, clerk }, sleep) => {
          using mirror = await kv.mirror('', PATIENT)
          const watch = clerk.watch.bind(clerk)
          clerk.watch = (...args) => (reloads++, watch(...args))
          const replayed = new Map(mirror)
          mirror.onConnection((connected) => (disconnections += connected ? 0 : 1))
          mirror.onChange((changes) => {
            look(mirror)
            for (const { key, value, previous } of changes) {
              expect(previous).toBe(replayed.get(key))
              if (value === undefined) replayed.delete(key)
              else replayed.set(key, value)
            }
          })
          while (mirror.index <= last || !mirror.connected) {
            await sleep(100)
            look(mirror)
          }
          expect(Object.fromEntries(replayed)).toEqual(Object.fromEntries(mirror))
        })
    })
    for (const { index, state } of seen)
      expect(state, `seed ${seed}, index ${index}`).toEqual(log.findLast(({ version }) => version < index)?.state ?? {})
  }
  expect(reloads).toBeGreaterThan(0)
  expect(disconnections).toBeGreaterThan(0)
})

test('discovery ends up with exactly the living instances and their latest values', async () => {
  let returns = 0
  for (const seed of SEEDS)
    await simulate(
      seed,
      ({ client, random, isOver }) => {
        const living = new Map<string, { registration?: Registration<number> }>()
        let isAgreed = false
        for (const id of ['a', 'b', 'c', 'leaves', 'dies']) {
          const own = living.set(id, {}).get(id)!
          const body: Parameters<typeof client>[0] = async ({ kv }, sleep) => {
            await using registration = await persist(sleep, () =>
              kv.json<number>().register(`api/${id}`, 0, { ttl: '1s', ...PATIENT }),
            )
            own.registration = registration
            await sleep(random.between(0, 5_000))
            await persist(sleep, () => registration.update(1, PATIENT))
            while (!(id === 'leaves' ? isOver() : isAgreed)) await sleep(100)
            living.delete(id)
            await persist(sleep, () => registration.close(PATIENT))
          }
          client(body, id === 'dies' ? () => living.delete(id) : undefined)
        }
        client(async ({ kv }, sleep) => {
          using instances = await kv.prefix('api/').json<number>().mirror('', PATIENT)
          const gone = new Set<string>()
          instances.onChange((changes) => {
            for (const { key, value } of changes) {
              if (value === undefined) gone.add(key)
              else if (gone.delete(key)) returns++
            }
          })
          const isListed = (id: string) => instances.get(id) === 1 && living.get(id)!.registration!.registered
          // The simulator fails the run if this does not end soon after the faults.
          while (
            !isOver() ||
            living.has('leaves') ||
            instances.size !== living.size ||
            ![...living.keys()].every(isListed)
          )
            await sleep(100)
          isAgreed = true
        })
      },
      NEWEST_STORE,
    )
  expect(returns).toBeGreaterThan(0)
})

test('the permits of a semaphore never exceed its limit, by the holders or by the writes that the store accepts', async () => {
  const LIMIT = 4
  let [lost, shared, answered] = [0, 0, 0]
  for (const seed of SEEDS) {
    const uses: { weight: number; versions: number[] }[] = []
    const sum = (list: readonly { weight: number }[]) => list.reduce((total, { weight }) => total + weight, 0)
    await simulate(
      seed,
      ({ client, random, isOver }) => {
        const holders = new Map<number, { weight: number; permit: HeldLock }>()
        for (let i = 0; i < 6; i++) {
          const body: Parameters<typeof client>[0] = async (db, sleep, pause) => {
            interceptPermits(db, () => answered++)
            const semaphore = db.semaphore('pool', { limit: LIMIT })
            const call = async (caller: number): Promise<void> => {
              while (!isOver()) {
                const use = { weight: random.pick([1, 1, 2, LIMIT]), versions: [] as number[] }
                const work = async (permit: HeldLock) => {
                  holders.set(caller, { ...use, permit })
                  const valid = [...holders.values()].filter((each) => each.permit.valid)
                  expect(sum(valid)).toBeLessThanOrEqual(LIMIT)
                  if (valid.length > 1) shared++
                  uses.push(use)
                  use.versions.push((await permit.kv.put('k', 'first')).version)
                  if (uses.length % 10 === 2) pause(1_500)
                  await sleep(random.between(0, 300))
                  if (!permit.valid) lost++
                  use.versions.push((await permit.kv.put('k', 'last')).version)
                }
                const options = { weight: use.weight, ttl: '1s', wait: random.pick([0, 200, 5_000]) }
                await semaphore.withPermit(work, options).catch((error: unknown) => {
                  if (!(error instanceof CoppiceError)) throw error
                })
                await sleep(100)
              }
            }
            // The callers of one connection hand permits over without a watch.
            await Promise.all((i === 5 ? [5, 6, 7] : [i]).map(call))
            // No weight has leaked.
            await persist(sleep, () => semaphore.withPermit(() => undefined, { weight: LIMIT, ...PATIENT }))
          }
          client(body, i < 2 ? () => holders.delete(i) : undefined)
        }
      },
      NEWEST_STORE,
    )
    for (const at of uses.flatMap(({ versions }) => versions))
      expect(sum(uses.filter(({ versions }) => versions[0]! <= at && at <= versions.at(-1)!))).toBeLessThanOrEqual(
        LIMIT,
      )
  }
  expect(lost).toBeGreaterThan(0)
  expect(shared).toBeGreaterThan(0)
  expect(answered).toBeGreaterThan(0)
})

test('withLocks never deadlocks, and the store accepts no write of two holders of one name', async () => {
  const NAMES = ['a', 'b', 'c', 'd']
  let lost = 0
  for (const seed of SEEDS) {
    const uses: { names: string[]; versions: number[] }[] = []
    await simulate(
      seed,
      ({ client, random, isOver }) => {
        for (let i = 0; i < 4; i++) {
          const body: Parameters<typeof client>[0] = async (db, sleep, pause) => {
            while (!isOver()) {
              const use = { names: [1, 2, 3].map(() => random.pick(NAMES)), versions: [] as number[] }
              const work = async ({ kv, signal }: HeldLocks) => {
                uses.push(use)
                use.versions.push((await kv.put('k', 'first')).version)
                if (uses.length % 10 === 2) pause(1_500)
                await sleep(random.between(0, 100))
                if (signal.aborted) lost++
                use.versions.push((await kv.put('k', 'last')).version)
              }
              // The simulator fails the run if a wait does not end soon after the faults.
              await db.withLocks(use.names, { ttl: '1s', ...PATIENT }, work).catch((error: unknown) => {
                if (!(error instanceof CoppiceError)) throw error
              })
              await sleep(50)
            }
          }
          client(body, i === 0 ? () => undefined : undefined)
        }
      },
      NEWEST_STORE,
    )
    for (const use of uses) {
      const others = uses.filter((other) => other !== use && other.names.some((name) => use.names.includes(name)))
      const between = others
        .flatMap(({ versions }) => versions)
        .filter((at) => use.versions[0]! < at && at < use.versions[1]!)
      expect(between, `seed ${seed}`).toEqual([])
    }
  }
  expect(lost).toBeGreaterThan(0)
})
