// What the witness of tokens takes for a broken I11.
import type { Message } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { TokenWitness } from '../../../packages/sim/src/oracle/token-witness.ts'

const HASH = 'a'.repeat(64)
const question: Message = { kind: 'status', requestId: 1 }
const yes = { kind: 'statusAnswer', requestId: 1, status: { address: 'r1:1' } } as Message
const no: Message = { kind: 'denied', requestId: 1, why: 'revoked', message: '' }

function setUp() {
  const clock = { now: 0 }
  const witness = new TokenWitness(
    () => clock.now,
    () => 50,
  )
  witness.is(HASH, 'good')
  const ask = (): void => witness.onMessage(7, HASH, question)
  const answer = (message: Message) => (): void => witness.onSent('r1', 7, HASH, message)
  return { clock, witness, ask, answer }
}

test('a request with a valid token must be served', () => {
  const { ask, answer } = setUp()
  ask()
  expect(answer(yes)).not.toThrow()
  expect(answer(no)).toThrow('r1 refuses a good token')
  expect(answer({ ...no, why: 'scope' })).not.toThrow()
})

test('a request that begins after its token was revoked must be refused', () => {
  const { witness, ask, answer } = setUp()
  witness.is(HASH, 'over')
  ask()
  expect(answer(yes)).toThrow('r1 accepts question 1 with a token whose revoke had returned')
  expect(answer(no)).not.toThrow()
  expect(witness.refusals).toBe(1)
})

test('a request that overlaps a revocation may be served or refused', () => {
  const { witness, ask, answer } = setUp()
  witness.is(HASH, 'open')
  ask()
  witness.is(HASH, 'over')
  expect(answer(yes)).not.toThrow()
  expect(answer(no)).not.toThrow()
})

test('a watcher whose token was revoked must receive no more changes', () => {
  const { clock, witness, answer } = setUp()
  const reported = { kind: 'changes', watchId: 1 } as Message
  witness.onMessage(7, HASH, { kind: 'watch', watchId: 1 } as Message)
  expect(answer(reported)).not.toThrow()
  witness.is(HASH, 'over')
  clock.now = 1_000
  expect(answer(reported)).toThrow('r1 still tells the watcher of a revoked token')
})

test('such a watcher may still get a position from before the revocation, without changes', () => {
  const { clock, witness, answer } = setUp()
  const notify = (next: number, end: number) =>
    answer({ kind: 'changes', watchId: 1, next, changes: { start: 0, end } } as Message)
  witness.is(HASH, 'over')
  clock.now = 1_000
  expect(notify(49, 0)).not.toThrow()
  expect(notify(49, 1)).toThrow('still tells')
  expect(notify(50, 0)).toThrow('still tells')
})
