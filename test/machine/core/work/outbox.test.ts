// Effects, whatever workers do: several at work, answers that are lost, workers that die after the deed,
// replicas that begin from a snapshot. Each effect is done, and always under one key.
import { command, defineMachine } from '@coppice/machine'
import fc, { hasCounterexample } from '../../../kit/seeded-fast-check.ts'
import { expect, test } from 'vitest'
import { OUTBOX_COMMANDS } from '../../../../packages/machine/src/core/work/outbox.ts'
import { hosted } from '../../support/hosted.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ orders: 0 }),
  commands: { order: command((s: { orders: number }, _, context) => context.emit('mail', ++s.orders)) },
})

const FOR_MS = 30
const step = fc.oneof(
  { weight: 3, arbitrary: fc.constant({ kind: 'order' as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'restart' as const }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(2 * FOR_MS) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('dies' as const), who: fc.nat(2) }) },
  {
    weight: 10,
    arbitrary: fc.record({
      kind: fc.constant('worker' as const),
      who: fc.nat(2),
      isLost: fc.boolean(),
      fails: fc.constantFrom('no' as const, 'before' as const, 'after' as const),
    }),
  },
)

const effectsAreDone = () =>
  fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
    const here = hosted(shop)
    const workers: Any[][] = [[], [], []]
    /** By order: under which keys it was done. */
    const keys = new Map<number, Set<string>>()
    let orders = 0
    const work = (who: number, isLost: boolean, fails: 'no' | 'before' | 'after'): void => {
      const effect = workers[who]!.shift()
      if (effect === undefined) {
        const { value } = here.do('$take', { names: ['mail'], most: 2, forMs: FOR_MS })
        if (!isLost) workers[who]!.push(...value.effects)
        return
      }
      const { id, payload } = effect
      // `before` or `after` the deed.
      if (fails !== 'before') keys.set(payload, (keys.get(payload) ?? new Set()).add(id))
      if (fails !== 'no') return void here.do('$failed', { id, error: 'busy', againMs: 5 })
      // The worker may die between the deed and its word.
      if (!isLost) here.do('$done', [id])
    }
    for (const each of steps) {
      if (each.kind === 'order') {
        here.do('order', undefined)
        orders++
      } else if (each.kind === 'worker') work(each.who, each.isLost, each.fails)
      else if (each.kind === 'dies') workers[each.who] = []
      else if (each.kind === 'wait') here.wait(each.ms)
      else here.restart()
    }
    for (let i = 0; i < 3 * orders + 3; i++) {
      here.wait(2 * FOR_MS)
      do work(0, false, 'no')
      while (workers[0]!.length > 0)
    }
    expect([...keys.keys()].sort((a, b) => a - b)).toEqual(Array.from({ length: orders }, (_, i) => i + 1))
    expect([...keys.values()].filter(({ size }) => size !== 1)).toEqual([])
    expect(here.do('$take', { names: ['mail'], most: 1, forMs: 1 }).value).toEqual({ effects: [], nextMs: undefined })
  })

/** Whether seeds find it when a command of the outbox does this instead. */
async function isFound(
  name: string,
  run: (outbox: Any, input: Any, context: Any, real: Any) => unknown,
): Promise<boolean> {
  const right = OUTBOX_COMMANDS[name]!
  const all = OUTBOX_COMMANDS as Any
  all[name] = { ...right, run: (...args: [Any, Any, Any]) => run(...args, right.run) }
  try {
    return await hasCounterexample(effectsAreDone(), 1_000)
  } finally {
    all[name] = right
  }
}

test('every effect is completed under one key, whatever the workers do', async () => {
  await fc.assert(effectsAreDone(), { numRuns: 300 })
})

test('the model finds an effect that is retried under another key', async () => {
  const found = await isFound('$failed', ({ waiting }, { id }, context) => {
    const effect = waiting.get(id)
    waiting.delete(id)
    if (effect !== undefined) waiting.set(context.id(), { ...effect, tries: effect.tries + 1 })
  })
  expect(found).toBe(true)
})

test('the model finds an effect that is forgotten when it is leased', async () => {
  const found = await isFound('$take', (outbox, input, context, real) => {
    const taken = real(outbox, input, context)
    for (const { id } of taken.effects) outbox.waiting.delete(id)
    return taken
  })
  expect(found).toBe(true)
})

test('the model finds an effect that is not retried after a failure', async () => {
  const found = await isFound('$failed', (outbox, failure, context, real) =>
    real(outbox, { ...failure, againMs: undefined }, context),
  )
  expect(found).toBe(true)
})
