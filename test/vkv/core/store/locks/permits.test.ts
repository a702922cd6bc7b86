// The store's semaphore against a plain model: a list of holders and a list of waiters.
import { expect, test } from 'vitest'
import { decodeLock } from '../../../../../packages/vkv/src/core/store/locks/lock-record.ts'
import { END_CLOSED } from '../../../../../packages/vkv/src/core/wire/changes.ts'
import {
  encodeAcquire,
  encodeRelease,
  encodeRenew,
} from '../../../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import { OP_ACQUIRE_PERMIT } from '../../../../../packages/vkv/src/core/wire/operations/operations.ts'
import { decodeAcquireReply, decodeConfirmation } from '../../../../../packages/vkv/src/core/wire/replies/replies.ts'
import {
  encodeEndSession,
  encodeOpenSession,
} from '../../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { rounds } from '../../../../kit/rounds.mjs'
import { bytes, DrivenMachine, text } from '../../../support/machine-help.ts'
import { seeded } from '../../../support/memory-clerk.ts'

const OWNER = bytes('owner')
const CONFIRM_MS = 3_000

interface Caller {
  readonly name: string
  readonly weight: number
  readonly limit: number
  readonly session: number
  until: number
}

class Model {
  holders: Caller[] = []
  waiters: Caller[] = []
  now = 0

  fits(caller: Caller): boolean {
    const all = [...this.holders, caller]
    const weight = all.reduce((sum, each) => sum + each.weight, 0)
    return all.every(({ limit }) => weight <= limit)
  }

  acquire(caller: Caller, ttlMs: number): string {
    if (!this.holders.includes(caller) && this.waiters.length === 0 && this.fits(caller)) this.holders.push(caller)
    if (this.holders.includes(caller)) {
      caller.until = this.now + ttlMs
      return 'acquired'
    }
    if (caller.session === 0) return 'busy'
    if (!this.waiters.includes(caller)) this.waiters.push(caller)
    return 'queued'
  }

  remove(isGone: (caller: Caller) => boolean): void {
    this.holders = this.holders.filter((each) => !isGone(each))
    this.waiters = this.waiters.filter((each) => !isGone(each))
    while (this.waiters.length > 0 && this.fits(this.waiters[0]!))
      this.holders.push(Object.assign(this.waiters.shift()!, { until: this.now + CONFIRM_MS }))
  }

  passTo(now: number): void {
    while (this.now < now) {
      this.now = Math.min(now, ...this.holders.map(({ until }) => until))
      this.remove(({ until }) => until <= this.now)
    }
  }
}

function recordsOf({ machine: { locks } }: DrivenMachine) {
  const records = new Map<string, ReturnType<typeof decodeLock>>()
  locks.scan(bytes(''), 0, 0, false, (handle) => {
    records.set(text(locks.keyOf(handle))!, decodeLock(locks.valueOf(handle)))
    return true
  })
  return records
}

test('the store grants the permits that the model grants, also after loading a snapshot', () => {
  const replies = new Set<string>()
  for (let seed = 1; seed <= rounds(20, 1_000); seed++) {
    const random = seeded(seed)
    const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!
    let store = new DrivenMachine([])
    const model = new Model()
    const open = () => (store.apply(encodeOpenSession(3_600_000, bytes(''))), store.index)
    const sessions = [open(), open(), open()]
    const tokens = new Map<Caller, number>()
    const acquire = (caller: Caller) => {
      const operation = encodeAcquire(bytes(caller.name), OWNER, 5_000, caller.session, undefined, OP_ACQUIRE_PERMIT)
      const record = recordsOf(store).get(caller.name)
      const renew = (token: number) =>
        decodeConfirmation(store.apply(encodeRenew(bytes(caller.name), OWNER, token, 5_000)), token)
      // A waiter that has missed its grant repeats its request instead of renewing.
      const { kind, fence } =
        record !== undefined && random() < 0.5
          ? { kind: 'acquired', fence: renew(record.fence) }
          : decodeAcquireReply(store.apply(operation))
      expect(kind, `seed ${seed}`).toBe(model.acquire(caller, 5_000))
      replies.add(kind)
      if (kind !== 'acquired') return
      if (tokens.has(caller)) expect(fence).toBe(tokens.get(caller))
      else expect(fence).toBeGreaterThan(Math.max(0, ...tokens.values()))
      tokens.set(caller, fence)
    }
    for (let step = 0; step < 300; step++) {
      const some = pick<Caller | undefined>(pick([model.holders, model.holders, model.waiters]))
      const draw = random()
      if (draw < 0.3 || some === undefined) {
        const [weight, limit] = [pick([1, 1, 1, 2, 4]), pick([4, 6, 6, 6])]
        const name = `s/permit/${`${weight}-of-${limit}-${step}`.padEnd(40, 'x')}`
        acquire({ name, weight, limit, session: pick([0, ...sessions]), until: Infinity })
      } else if (draw < 0.55) acquire(some)
      else if (draw < 0.8) {
        const [name, token] = [bytes(some.name), tokens.get(some) ?? 0]
        const abandons = token !== 0 && random() < 0.3
        store.apply(abandons ? encodeRenew(name, OWNER, token, 0) : encodeRelease(name, OWNER, token, some.session))
        model.remove((each) => each === some)
      } else if (draw < 0.84) {
        const ended = sessions.shift()!
        store.apply(encodeEndSession(ended, END_CLOSED))
        model.remove((each) => each.session === ended && model.waiters.includes(each))
        sessions.push(open())
      } else if (draw < 0.85) store = store.reloaded()
      else model.passTo(model.now + pick([1, 500, 3_000]))
      store.passTo(model.now)
      const records = recordsOf(store)
      const names = [...model.holders.map(({ name }) => name), ...(model.waiters.length > 0 ? ['s/queue'] : [])]
      expect([...records.keys()], `seed ${seed}, step ${step}`).toEqual(names.sort())
      expect(records.get('s/queue')?.waiters ?? 0).toBe(model.waiters.length)
      // Waiters cause no ticks.
      expect(store.machine.dueAt).toBeGreaterThanOrEqual(
        Math.min(3_600_000, ...model.holders.map(({ until }) => until)),
      )
    }
  }
  expect([...replies].sort()).toEqual(['acquired', 'busy', 'queued'])
})

test('a client of 0.5.0 that asks between a grant and its confirmation still counts that permit', () => {
  const store = new DrivenMachine([])
  const permit = (id: string) => bytes(`s/permit/${'1-of-1-'.padEnd(40, id)}`)
  store.apply(encodeOpenSession(60_000, bytes('')))
  for (const id of 'ab') store.apply(encodeAcquire(permit(id), OWNER, 5_000, 1, undefined, OP_ACQUIRE_PERMIT))
  store.apply(encodeRelease(permit('a'), OWNER, 0))
  const granted = store.index
  const old = decodeAcquireReply(store.apply(encodeAcquire(permit('c'), OWNER, 5_000, 0)))
  expect(old.fence).toBeGreaterThan(granted)
  expect(decodeConfirmation(store.apply(encodeRenew(permit('b'), OWNER, granted, 5_000)), granted)).toBe(granted)
})

test('a request for a permit is refused if its name has no valid weight and limit', () => {
  const ids = ['0-of-1-', '2-of-1-', '1-of-4294967297-', ''].map((id) => `s/permit/${id.padEnd(40, 'x')}`)
  for (const name of ['s', 's/permit/1-of-1-short', ...ids]) {
    const operation = encodeAcquire(bytes(name), OWNER, 1_000, 0, undefined, OP_ACQUIRE_PERMIT)
    expect(() => new DrivenMachine([]).apply(operation)).toThrow('is not the name of a permit')
  }
})
