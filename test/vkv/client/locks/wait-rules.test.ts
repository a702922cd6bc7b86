// Only its deadline, its signal or a permanent error ends a wait for a lock, a permit or a leadership.
import { describe, expect, test } from 'vitest'
import { CoppiceError, type ErrorCode } from '@coppice/protocol'
import { Db, type HeldLock, type LockOptions } from '@coppice/vkv/core'
import { OP_KEEP_ALIVE, OP_OPEN_SESSION } from '../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { World } from '../../support/memory-clerk.ts'

type Acquire = (db: Db, options: LockOptions) => Promise<HeldLock>
const permit: Acquire = (db, options) => db.semaphore('s', { limit: 1 }).acquire(options)
const TRANSIENT = ['TIMEOUT', 'UNAVAILABLE', 'OVERLOADED', 'SESSION_EXPIRED', 'NO_SPACE', 'LIMIT_REACHED'] as const

describe.each<[string, Acquire]>([
  ['lock', (db, options) => db.lock('l', options)],
  ['leadership', async (db, options) => (await db.elect('e', options)).lock],
  ['permit', permit],
])('a wait for a %s', (_, acquire) => {
  async function start() {
    const world = new World(1, [])
    const { machine } = world.driven
    const connect = (failure: (kind: number) => CoppiceError | undefined): Db => {
      const clerk = world.client()
      clerk.onSubmit = (operation) => {
        const problem = machine.validateOperation(operation, 0, operation.length)
        return problem
          ? new CoppiceError(problem, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
          : failure(operation[0]!)
      }
      return new Db(clerk, world.ports)
    }
    const other = connect(() => undefined)
    const holder = await world.run(acquire(other, { ttl: '1h' }))
    /** Returns a client whose requests fail if `fails` accepts their number. */
    const failing = (code: ErrorCode, fails = (_count: number) => true): Db => {
      const error = new CoppiceError(code, { code, outcome: code === 'TIMEOUT' ? 'unknown' : 'not-applied' })
      let count = 0
      // All other requests have the timeout of the whole call.
      const mayFail = (kind: number) => code !== 'TIMEOUT' || kind === OP_OPEN_SESSION || kind === OP_KEEP_ALIVE
      return connect((kind) => (fails(count++) && mayFail(kind) ? error : undefined))
    }
    return { world, holder, other, failing }
  }

  test.each(TRANSIENT)('outlasts %s at any of its requests', async (code) => {
    for (let first = 0; first < 6; first++) {
      const { world, holder, other, failing } = await start()
      const db = failing(code, (count) => count === first || count === first + 1)
      world.after(2_000, () => void holder.release())
      const held = await world.run(acquire(db, { wait: '1m' }))
      expect([holder.valid, held.valid]).toEqual([false, true])
      await world.run(db.close())
      expect((await world.run(acquire(other, {}))).valid).toBe(true)
    }
  })

  test.each([{ wait: '365d' }, { wait: Infinity }, { timeout: '1h' }])(
    'with %o outlasts an outage',
    async (options) => {
      const { world, holder, failing } = await start()
      const db = failing('TIMEOUT', () => world.now > 1_000 && world.now < 70_000)
      world.after(80_000, () => void holder.release())
      expect((await world.run(acquire(db, options))).valid).toBe(true)
    },
  )

  test.each([{ wait: 0 }, { wait: '5s' }, { timeout: '5s' }])('with %o reports a lasting refusal', async (options) => {
    const { world, failing } = await start()
    await expect(world.run(acquire(failing('NO_SPACE'), options))).rejects.toMatchObject({ code: 'NO_SPACE' })
  })

  test('reports a busy lock if a refusal has passed', async () => {
    const { world, failing } = await start()
    const db = failing('NO_SPACE', (count) => count === 0)
    await expect(world.run(acquire(db, { wait: '5s' }))).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  })

  test('ends with its signal or a permanent error', async () => {
    const { world, failing } = await start()
    const denied = acquire(failing('UNAUTHORIZED'), { wait: '365d' })
    await expect(world.run(denied)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    const abort = new AbortController()
    world.after(5_000, () => abort.abort())
    const aborted = acquire(failing('NO_SPACE'), { wait: '365d', signal: abort.signal })
    await expect(world.run(aborted)).rejects.toMatchObject({ code: 'ABORTED' })
  })
})
