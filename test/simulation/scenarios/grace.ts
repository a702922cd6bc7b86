// Directed scenarios for both halves of the rule for expiry (PROTOCOL 6, rules G1 to G3): the cluster's own trouble takes
// nothing from a holder that keeps trying to renew, and a dead holder is freed within the bound.
import { CoppiceError } from '@coppice/protocol'
import { Db, type HeldLock } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { AcceptQueue, check, type ClientHost } from '@coppice/sim/internal/kit'
import { checkStillHeld } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { repeat, untilDone } from '../kit/slow-kit.ts'

const TTL_MS = 3_000
const MAX_GRACE_MS = 60_000
const SHORT_GRACE_MS = 2_000
/** The time in which a waiter gets a lock that has expired. */
const GRANT_MS = 300
/** A plan with `sliceWork` uses the newest version of the store. */
const PLAN = { etcd: false, sliceWork: 100_000, healMs: 150_000 }

/** The holder of an etcd lease. Like etcd's clients, it never gives up. */
class Holder {
  readonly host: ClientHost
  readonly #id: bigint
  readonly #submit: (request: etcd.EtcdRequest) => Promise<Uint8Array>

  constructor(s: Script, id: number) {
    const { host, clerk } = s.client(`holder-${id}`)
    this.host = host
    this.#id = BigInt(id)
    this.#submit = (request) => clerk.submit(etcd.encodeEtcdRequest(request), { timeoutMs: 60_000 })
  }

  async grant(): Promise<this> {
    await this.#submit({ kind: etcd.OP_ETCD_GRANT, id: this.#id, ttlSeconds: TTL_MS / 1_000 })
    return this
  }

  async renew(): Promise<boolean> {
    const reply = await this.#submit({ kind: etcd.OP_ETCD_KEEP_ALIVE, id: this.#id })
    return etcd.decodeEtcdReply(reply).status === etcd.EtcdStatus.OK
  }
}

/** Runs `faults` under holders that renew three times per TTL. None may lose its lease, and a dead one must. */
function underHolders(
  name: string,
  count: number,
  faults: (s: Script, hosts: ClientHost[]) => Promise<void>,
): Scenario {
  const body = async (s: Script): Promise<void> => {
    const holders = await Promise.all(Array.from({ length: count }, (_, i) => new Holder(s, i + 1).grant()))
    let isOver = false
    const keep = async (holder: Holder): Promise<boolean> => {
      for (; await holder.renew(); await holder.host.sleep(TTL_MS / 3)) if (isOver) return true
      return false
    }
    const kept = Promise.all(holders.map(keep))
    const dead = await new Holder(s, count + 1).grant()
    await faults(
      s,
      holders.map(({ host }) => host),
    )
    isOver = true
    const lost = (await kept).filter((isKept) => !isKept).length
    check(lost === 0, 'endings', () => `${lost} of ${count} live holders have lost their leases`)
    await s.sleep(2 * TTL_MS)
    check(!(await dead.renew()), 'endings', () => 'a dead holder is kept after the trouble has ended')
  }
  return untilDone(name, body, PLAN)
}

function nativeClient(s: Script, name: string, suspend = false) {
  const { host, clerk } = s.client(name)
  return { host, db: new Db(clerk, { text: s.c.text, suspend }) }
}

/** A holder that can be suspended, with a session and a lock for which `rival` waits. */
async function contestedHolder(s: Script, name: string, rival: Db) {
  const { host, db } = nativeClient(s, name, true)
  const [lock, session] = await Promise.all([db.lock(name, { ttl: TTL_MS }), db.session({ ttl: TTL_MS })])
  const holder = { host, lock, session, wasSuspended: false, successor: undefined as HeldLock | undefined }
  lock.onState((state) => (holder.wasSuspended ||= state === 'suspended'))
  const succession = rival.lock(name, { timeout: PLAN.healMs }).then((next) => (holder.successor = next))
  const end = () => Promise.all([lock.release(), session.close(), succession.then((next) => next.release())])
  return Object.assign(holder, { end })
}

/** Native holders wait to connect for several TTLs. One of them is also cut off until the rival has its lock. */
async function suspendedInStorm(s: Script): Promise<void> {
  const rival = nativeClient(s, 'rival').db
  const holders = await Promise.all(Array.from({ length: 12 }, (_, i) => contestedHolder(s, `holder-${i}`, rival)))
  const absent = await contestedHolder(s, 'absent', rival)
  const all = [...holders, absent]
  const stop = repeat(s, 20, () => {
    for (const { host, lock, successor } of all)
      check(!lock.valid || successor?.valid !== true, 'lock', () => `the lock of ${host.id} has two valid holders`)
  })
  await s.sleep(TTL_MS)
  s.cut(absent.host.id, s.c.names)
  limitAccepts(s, TTL_MS / 4)
  for (const { host } of holders) for (const { id } of s.members) host.resetLinksTo(id)
  await s.sleep(3 * TTL_MS)
  await restartPrimary(s)
  await s.sleep(3 * TTL_MS)
  limitAccepts(s, undefined)
  const isFreed = await s.until(() => absent.successor !== undefined, 5 * TTL_MS)
  check(isFreed, 'endings', () => 'an absent holder is kept after the trouble has ended')
  s.join(absent.host.id, s.c.names)
  await s.sleep(2 * TTL_MS)
  check(absent.lock.state === 'ended', 'lock', () => `a holder whose lock another has is ${absent.lock.state}`)
  for (const { lock, session } of holders) checkStillHeld({ lock, session })
  const suspended = holders.filter(({ wasSuspended }) => wasSuspended)
  check(suspended.length > 0, 'lock', () => 'the storm has suspended no holder')
  stop()
  await Promise.all(all.map(({ end }) => end()))
}

function limitAccepts(s: Script, everyMs: number | undefined): void {
  for (const host of s.c.replicas)
    host.accepts = everyMs === undefined ? undefined : new AcceptQueue(s.c.kernel, everyMs)
}

/** Only a long queue is a storm. */
function beginStorm(s: Script): void {
  limitAccepts(s, 100)
  for (const host of s.c.replicas) for (let i = 0; i < 40; i++) host.accepts!.add(() => true)
}

async function restartPrimary(s: Script): Promise<void> {
  const [primary] = s.members
  const { epoch } = s.c.oracle.registers.newest!
  primary!.crash()
  await s.until(() => s.running(epoch + 1))
  primary!.start()
}

/** Faults, and the delay of a dead holder that each justifies. The bounds rest on the fault, whatever the primary logs. */
const HARMS: readonly (readonly [what: string, delayMs: number, fault: (s: Script) => Promise<void> | void])[] = [
  [
    'the pause of a spare without clients',
    0,
    (s) => s.c.replicas.find((host) => !s.members.includes(host))!.pause(1_500),
  ],
  ['the crash of a backup', SHORT_GRACE_MS, (s) => s.members[2]!.crash()],
  ['the crash of a backup without a spare', SHORT_GRACE_MS, (s) => s.members[2]!.crash()],
  ['the return of a member', 0, (s) => s.c.replicas.find((host) => !s.members.includes(host))!.start()],
  ['the crash of the primary', SHORT_GRACE_MS, restartPrimary],
  ['the pause of a backup', SHORT_GRACE_MS, (s) => s.members[1]!.pause(1_500)],
  ['short-lived connections', SHORT_GRACE_MS, keepAcceptsBusy],
]

/** The accept queues are never empty, and never long. */
async function keepAcceptsBusy(s: Script): Promise<void> {
  limitAccepts(s, 50)
  const arrive = (): void => s.members.forEach((member) => member.accepts?.add(() => true))
  for (let i = 0; i < 4; i++) arrive()
  const stop = repeat(s, 50, arrive)
  await s.sleep(4_000)
  stop()
  limitAccepts(s, undefined)
}

/** Each fault comes halfway through the TTL of another dead holder. */
async function deadHoldersAfterFaults(s: Script): Promise<void> {
  const ttlMs = 12_000
  const rival = nativeClient(s, 'rival').db
  for (const [i, [what, delayMs, fault]] of HARMS.entries()) {
    const dead = nativeClient(s, `dead-${i}`, true)
    await dead.db.lock('plain', { ttl: ttlMs, suspend: false })
    await dead.db.lock(what, { ttl: ttlMs })
    dead.host.crash()
    const diedAt = s.c.kernel.now
    await s.sleep(ttlMs / 2)
    await fault(s)
    const inherit = async (name: string, boundMs: number): Promise<void> => {
      const lock = await rival.lock(name, { timeout: PLAN.healMs })
      const lateMs = (s.c.kernel.now - diedAt) * (1 - s.c.plan.params.drift) - ttlMs
      check(
        lateMs <= boundMs + GRANT_MS,
        'endings',
        () => `${what} has kept the lock "${name}" for ${Math.round(lateMs)} ms`,
      )
      await lock.release()
    }
    await Promise.all([inherit('plain', 0), inherit(what, delayMs)])
  }
}

export const GRACE_SCENARIOS: readonly Scenario[] = [
  untilDone('dead-holders-after-short-trouble', deadHoldersAfterFaults, { ...PLAN, spares: 1 }),
  // Nothing reaches the primary during an outage. The config servers stop too, so that it keeps its epoch and its log.
  untilDone(
    'holders-through-outages',
    async (s) => {
      const holder = await new Holder(s, 1).grant()
      for (const primaryMs of [0, 5_000, 10_000]) {
        await s.until(() => s.members.length === 3 && s.running(1))
        await s.sleep(TTL_MS / 3)
        const [primary, ...backups] = s.members
        if (primaryMs > 0) primary!.pause(primaryMs)
        for (const host of [...backups, ...s.c.configs]) host.pause(10_000)
        await s.sleep(10_000 + TTL_MS / 3)
        check(
          await holder.renew(),
          'endings',
          () => `a lease has ended in an outage, of which the primary missed ${primaryMs} ms`,
        )
      }
      await s.sleep(0.9 * TTL_MS)
      await restartPrimary(s)
      await s.sleep(TTL_MS / 2)
      check(await holder.renew(), 'endings', () => 'a lease has ended right after a failover')
    },
    PLAN,
  ),
  // The group commits all the time. The first storm has no new epoch, as after the restart of a load balancer.
  underHolders('holders-wait-to-connect', 16, async (s, hosts) => {
    limitAccepts(s, TTL_MS / 8)
    for (const host of hosts) for (const { id } of s.members) host.resetLinksTo(id)
    await s.sleep(4 * TTL_MS)
    await restartPrimary(s)
    await s.sleep(4 * TTL_MS)
    limitAccepts(s, undefined)
    await s.sleep(3 * TTL_MS)
  }),
  untilDone('suspended-holders-wait-to-connect', suspendedInStorm, PLAN),
  // The queue is on the clients' side, where no server sees it.
  underHolders('holders-return-late', 12, async (s, hosts) => {
    for (const [i, host] of hosts.entries()) host.pause((i * TTL_MS) / 6 + TTL_MS / 2)
    await s.sleep(TTL_MS / 3)
    await restartPrimary(s)
    await s.sleep(3 * TTL_MS)
  }),
  untilDone(
    'dead-holders-in-endless-trouble',
    async (s) => {
      const [dead, rival] = [nativeClient(s, 'dead', true), nativeClient(s, 'rival')]
      const isHeld = (): Promise<boolean> =>
        rival.db.lock('job', { wait: 0 }).then(
          (lock) => lock.release().then(() => false),
          (error: unknown) => (error instanceof CoppiceError && error.code === 'LOCK_BUSY') || Promise.reject(error),
        )
      const lease = await new Holder(s, 1).grant()
      await dead.db.lock('job', { ttl: TTL_MS })
      dead.host.crash()
      const dueAt = s.c.kernel.now + TTL_MS
      await isHeld()
      beginStorm(s)
      const stop = repeat(s, 80, () => s.members.forEach((member) => s.reader(member)))
      while (s.c.kernel.now < dueAt + MAX_GRACE_MS - 10_000) {
        await restartPrimary(s)
        await s.sleep(2 * TTL_MS)
      }
      limitAccepts(s, undefined)
      check(await isHeld(), 'endings', () => 'a lock has expired during trouble, before the bound')
      beginStorm(s)
      await s.sleep(dueAt + MAX_GRACE_MS * (1 + 2 * s.c.plan.params.drift) - s.c.kernel.now)
      stop()
      limitAccepts(s, undefined)
      check(!(await isHeld()) && !(await lease.renew()), 'endings', () => 'a dead holder is kept beyond the bound')
    },
    PLAN,
  ),
]
