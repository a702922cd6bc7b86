// Verrou's own suite for stores. That suite is written for japa, so this file provides the parts of japa that it uses.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'
import { registerStoreTestSuite } from '@verrou/core/test_suite'
import { Verrou } from '@verrou/core'
import { afterAll, assert, describe, expect, test } from 'vitest'
import { coppiceStore, CoppiceStore } from '@coppice/verrou'

const db = await connect()
afterAll(() => db.close())
let made = 0
const storeOf = () => new CoppiceStore({ url: db, prefix: `verrou${++made}/` })

const asserting = Object.assign(Object.create(assert), {
  rejects: (work, message: string) => expect(work()).rejects.toThrow(message),
})
function asInJapa(title: string, work) {
  let awaited: { message: string; type } | undefined
  test(title, async () => {
    const outcome = work({ assert: asserting })
    if (awaited === undefined) return outcome
    await expect(outcome).rejects.toBeInstanceOf(awaited.type)
    await expect(outcome).rejects.toThrow(awaited.message)
  })
  return { throws: (message: string, type) => (awaited = { message, type }) }
}

describe('@verrou/core/test_suite', () => {
  registerStoreTestSuite({ test: asInJapa as never, createStore: storeOf })
})

describe('@coppice/verrou', () => {
  test('a lock does not exist once its ttl has passed, even if another lock has just expired', async () => {
    const store = storeOf()
    for (let round = 0; round < 20; round++) {
      await Promise.all([store.save(`earlier${round}`, 'ada', 27), store.save(`lock${round}`, 'ada', 30)])
      await sleep(30)
      expect(await store.exists(`lock${round}`)).toBe(false)
    }
  })

  test('many processes hold the lock one at a time, with growing tokens', async () => {
    const others = await Promise.all([1, 2, 3].map(() => connect()))
    let inside = 0
    const tokens: number[] = []
    await Promise.all(
      others.map(async (url) => {
        const verrou = new Verrou({ default: 'c', stores: { c: { driver: coppiceStore({ url }) } } })
        const store = new CoppiceStore({ url })
        for (let i = 0; i < 3; i++) {
          const lock = verrou.createLock('one')
          await lock.acquire({ retry: { delay: 10 } })
          expect(++inside).toBe(1)
          tokens.push(await store.tokenOf(lock.serialize()))
          inside--
          await lock.release()
        }
      }),
    )
    expect(tokens).toHaveLength(9)
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
    await Promise.all(others.map((other) => other.close()))
  })
})
