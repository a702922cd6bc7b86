// Directed scenarios in which clients offer more work than the replicas can do (PROTOCOL 5 R9), judged by the progress
// invariants.
import { Db, decodeWriteReply, encodePut } from '@coppice/vkv/core'
import { encodeRenew } from '@coppice/vkv/internal'
import { check, outcomeOf } from '@coppice/sim/internal/kit'
import { checkGoodput, checkLatency, checkNoFailover, checkStillHeld } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import type { Script, Scripted } from '../kit/script.ts'
import { repeat, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

const TIMEOUT_MS = 5_000
/** With this speed, a put takes about a millisecond. */
const WORK_PER_MS = 8

/** Clients that start puts without waiting for earlier ones. */
class Load {
  readonly clients: Scripted[]
  readonly writes: { at: number; tookMs: number }[] = []
  readonly #s: Script
  readonly #lastVersions = new Map<Scripted, number>()

  constructor(s: Script, count: number) {
    this.#s = s
    this.clients = Array.from({ length: count }, (_, i) => s.client(`load${i}`))
  }

  /** Every client starts `count` puts at once. Resolves when they have all ended. */
  async start(count: number): Promise<void> {
    await Promise.all(this.clients.flatMap((client) => Array.from({ length: count }, () => this.#put(client))))
  }

  /** Applies to the puts that began at `from` or later. */
  checkLongest(from: number, boundMs: number): void {
    checkLatency(this.writes, from, 1, boundMs)
  }

  async #put(client: Scripted): Promise<void> {
    const { kernel, text } = this.#s.c
    const timed = { at: kernel.now, tookMs: Infinity }
    this.writes.push(timed)
    const operation = encodePut(text.encode('load'), text.encode('x'))
    const reply = await client.clerk.submit(operation, { timeoutMs: TIMEOUT_MS }).then(decodeWriteReply, outcomeOf)
    if (typeof reply === 'string' || reply.kind !== 'ok') return
    timed.tookMs = kernel.now - timed.at
    const last = this.#lastVersions.get(client) ?? 0
    check(reply.version > last, 'I14', () => `a put got version ${reply.version} after an earlier one got ${last}`)
    this.#lastVersions.set(client, reply.version)
  }
}

/** From now on, every operation takes this much processor time at every replica. */
function operationsTake(s: Script, ms: number): void {
  steady(s)
  for (const { cpu } of s.c.replicas) cpu.operationMs = ms
}

/** Takes a lock and opens a session. Returns a function that checks that neither was lost, and gives both up. */
async function hold(s: Script, { clerk }: Scripted, ttl: number): Promise<() => Promise<void>> {
  const db = new Db(clerk, { text: s.c.text })
  const lock = await db.lock('overloaded', { ttl })
  const session = await db.session({ ttl })
  return async () => {
    checkStillHeld({ lock, session })
    await Promise.all([lock.release(), session.close()])
  }
}

export const OVERLOAD_SCENARIOS: readonly Scenario[] = [
  // The group can do 200 writes a second, and is offered 2,000. One of the overloading clients also holds a lock.
  untilDone('load-is-ten-times-the-capacity', async (s) => {
    const { kernel } = s.c
    const writer = new SteadyWriter(s, 250)
    const load = new Load(s, 4)
    operationsTake(s, 5)
    const release = await hold(s, load.clients[0]!, 2_000)
    const from = kernel.now
    const end = repeat(s, 10, () => void load.start(5))
    await s.sleep(4_000)
    end()
    checkGoodput(load.writes, from, kernel.now, 200)
    await s.sleep(2_000)
    const endedAt = kernel.now
    await load.start(1)
    load.checkLongest(endedAt, 100)
    await release()
    checkNoFailover(writer.history)
  }),
  // K1: the sessions and locks of many quiet clients stay held, while their renewals share records.
  untilDone('quiet-clients-share-records', async (s) => {
    const { kernel, text } = s.c
    steady(s)
    const { clients } = new Load(s, 30)
    const sessions = []
    for (const { clerk } of clients) {
      sessions.push(await new Db(clerk, { text }).session({ ttl: 6_000 }))
      await s.sleep(10)
    }
    const release = await hold(s, s.client('brief'), 200)
    await s.sleep(4_000)
    await release()
    // A caller that awaits each renewal is not slowed down to the pace of the batches.
    const renewal = encodeRenew(text.encode('lock'), new Uint8Array(16), 1, 9_000)
    const at = kernel.now
    for (let i = 0; i < 10; i++) await clients[0]!.clerk.submit(renewal)
    checkLatency([{ at, tookMs: kernel.now - at }], at, 1, 400)
    for (const session of sessions) checkStillHeld({ session })
    await Promise.all(sessions.map((session) => session.close()))
  }),
  // The burst is three seconds of work. All of it succeeds, and meanwhile another client gets its share.
  untilDone('burst-of-expensive-writes', async (s) => {
    const writer = new SteadyWriter(s, 100)
    const load = new Load(s, 2)
    operationsTake(s, 1)
    await load.start(1)
    const from = s.c.kernel.now
    await load.start(1_500)
    load.checkLongest(from, TIMEOUT_MS)
    writer.checkLongest(from, 600)
    checkNoFailover(writer.history)
  }),
  // The members commit entries long before they have applied them, so commits alone would open the window wide.
  untilDone(
    'burst-is-applied-in-slices',
    async (s) => {
      const writer = new SteadyWriter(s, 100)
      const load = new Load(s, 4)
      steady(s)
      for (const { cpu } of s.c.replicas) cpu.workPerMs = WORK_PER_MS
      await load.start(1)
      const from = s.c.kernel.now
      await load.start(750)
      load.checkLongest(from, TIMEOUT_MS)
      writer.checkLongest(from, 600)
      checkNoFailover(writer.history)
    },
    { sliceWork: 10 * WORK_PER_MS },
  ),
  // The writes are cheap, and the delays are not their fault. Small windows would make the burst time out.
  untilDone('burst-on-erratic-disks', async (s) => {
    const { random, replicas } = s.c
    const load = new Load(s, 1)
    operationsTake(s, 0.005)
    await load.start(1)
    repeat(s, 10, () => {
      const slowness = random.chance(0.2) ? 1 : 200
      for (const { disk } of replicas) disk.slowness = slowness
    })
    const from = s.c.kernel.now
    await load.start(8_000)
    load.checkLongest(from, TIMEOUT_MS)
  }),
  // Cheap writes open the primary's window, so it admits a burst of expensive ones that outlasts the lock's ttl.
  // The holder takes part in the burst, so it must also register a session for its renewals.
  untilDone(
    'renewal-arrives-behind-admitted-writes',
    async (s) => {
      const writer = new SteadyWriter(s, 250)
      const load = new Load(s, 32)
      steady(s)
      await load.start(32)
      const release = await hold(s, load.clients[0]!, 2_000)
      for (const { cpu } of s.c.replicas) cpu.workPerMs = WORK_PER_MS / 4
      await load.start(24)
      await release()
      checkNoFailover(writer.history)
    },
    { sliceWork: WORK_PER_MS },
  ),
  // The primary has so many waiting clients that a turn comes only after the lock's ttl.
  untilDone('renewal-arrives-behind-a-hundred-clients', async (s) => {
    const writer = new SteadyWriter(s, 250)
    const load = new Load(s, 100)
    operationsTake(s, 1)
    await load.start(1)
    const release = await hold(s, s.client('holder'), 900)
    await load.start(20)
    await release()
    checkNoFailover(writer.history)
  }),
]
