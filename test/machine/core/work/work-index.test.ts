// Pending work is found by kind, due time and order of creation, and is leased in bounded batches.
import { command, defineMachine, query } from '@coppice/machine'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { EDIT } from '../../../../packages/machine/src/core/state/edit.ts'
import { encodeCall } from '../../../../packages/machine/src/core/wire.ts'
import { WorkIndex } from '../../../../packages/machine/src/core/work/work-index.ts'
import fc from '../../../kit/seeded-fast-check.ts'
import { newPair } from '../../support/pair.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const { versions, deadEffects, pendingWork } = defineMachine({
  name: 'post',
  version: 1,
  initial: () => ({ order: [] as number[] }),
  commands: {
    send: command(z.number(), (_, size, context) => context.emit('mail', new Uint8Array(size))),
    note: command(z.number(), (s, n) => s.order.push(n)),
    plan: command((_, __, context) => Array.from({ length: 50 }, (_, i) => context.after(10, 'note', i))),
  },
  queries: { order: query((s) => s.order) },
})

function withMails(...sizes: number[]) {
  const pair = newPair(versions)
  for (const size of sizes) pair.call('send', size)
  const take = (): number[] =>
    pair
      .call('$take', { names: ['mail'], most: 10, forMs: 100, tries: 2 })
      .value.effects.map(({ payload }: Any) => payload.length)
  return { ...pair, take }
}

test('the index agrees with sorting the whole table after any edits, and reads the table only once', async () => {
  const effect = fc.record({ name: fc.constantFrom('a', 'b', 'c'), notBefore: fc.nat(5) })
  const edits = fc.array(fc.tuple(fc.nat(40).map(String), fc.option(effect, { nil: undefined })), { size: 'medium' })
  const agrees = fc.property(edits, (all) => {
    const waiting = new Map<string, Any>()
    const index = new WorkIndex(false)
    const next = () => index.nextEffects({ outbox: { waiting } } as Any, ['a', 'b'], 7).map(({ id }) => id)
    next()
    Object.assign(waiting, { [Symbol.iterator]: undefined })
    for (const [key, value] of all) {
      if (value === undefined) waiting.delete(key)
      else waiting.set(key, value)
      index.follow({ container: waiting, kind: value === undefined ? EDIT.delete : EDIT.put, key, value })
      const sorted = [...waiting.entries()]
        .filter(([, { name }]) => name !== 'c')
        .sort(([, a], [, b]) => a.notBefore - b.notBefore)
      expect(next()).toEqual(sorted.slice(0, 7).map(([id]) => id))
    }
  })
  await fc.assert(agrees)
})

test('timers that are due together run in the order of their creation, and a backup knows when', () => {
  const { call, tick, ask, backup } = newPair(versions)
  expect(backup.dueAt).toBe(Infinity)
  call('plan')
  expect(backup.dueAt).toBe(10)
  tick(10)
  expect([ask('order'), backup.dueAt]).toEqual([Array.from({ length: 50 }, (_, i) => i), Infinity])
})

test('a batch of effects is bounded by bytes, and its lease does not log the payloads again', () => {
  const { take, log, call } = withMails(2e6, 6e5, 6e5, 5)
  expect([take(), take(), take()]).toEqual([[2e6], [6e5], [6e5, 5]])
  expect(log.lastBytes).toBeLessThan(500)
  expect(call('send', 32e6).code).toBe('TOO_LARGE')
})

test('a lease that ends without a report counts as an attempt, and its effect is then leased alone', () => {
  const { take, tick, ask } = withMails(1, 2)
  expect(take()).toEqual([1, 2])
  tick(100)
  expect(ask('$pending')).toMatchObject([{ tries: 1 }, { tries: 1 }])
  expect([take(), take()]).toEqual([[1], [2]])
  tick(100)
  expect(take()).toEqual([])
  expect(ask('$dead').effects).toMatchObject([
    { tries: 2, error: expect.stringContaining('worker was lost') },
    { tries: 2 },
  ])
})

test('an expired idempotency key is freed without further calls, even behind one that lives longer', () => {
  const { call, tick, primary, backup } = newPair(versions)
  for (const [key, ttlMs] of Object.entries({ lasting: 9_000, fleeting: 2_000 }))
    call('$once', [key, ttlMs, encodeCall('note', 1, 0, nodeBytes)])
  expect(primary.dueAt).toBe(2_000)
  tick(2_000)
  const snapshot = Buffer.from(backup.getState().next(Infinity)!)
  expect([snapshot.includes('lasting'), snapshot.includes('fleeting'), primary.dueAt]).toEqual([true, false, 9_000])
})

test('an effect that was given up for a lost worker is complete if that worker reports success after all', () => {
  const { take, tick, ask, call } = withMails(1, 2)
  for (let attempt = 0; attempt < 3; attempt++) {
    while (take().length > 0);
    tick(100)
  }
  const [first, second] = ask('$dead').effects
  call('$done', [first.id])
  expect(ask('$dead').effects).toEqual([second])
  call('$revive')
  expect(ask('$pending')).toMatchObject([{ id: second.id, state: 'waiting', tries: 0 }])
})

test('dead effects are listed although together they exceed the size of a message', async () => {
  const sizes = [17e6, 5, 17e6]
  const { call, primary } = withMails(...sizes)
  const read = async (request: Uint8Array): Promise<Uint8Array> => {
    const out = new Writer()
    primary.read(request, 0, request.length, out)
    return out.view()
  }
  const db: Any = { clerk: { read } }
  for (const { id } of await pendingWork(db, { inputs: false })) call('$failed', { id, error: 'refused' })
  expect((await deadEffects(db)).map(({ payload }: Any) => payload.length)).toEqual(sizes)
})
