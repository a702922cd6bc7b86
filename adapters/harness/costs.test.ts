// The calls of the store that the adapters make for their libraries' most frequent operations.
import { tracingChannel } from 'node:diagnostics_channel'
import { promisify } from 'node:util'
import { CoppiceStore as RateStore } from '@coppice/express-rate-limit'
import { CoppiceStore as SessionStore } from '@coppice/express-session'
import { createKeyv } from '@coppice/keyv'
import { CoppiceSaver } from '@coppice/langgraph'
import { connect } from '@coppice/vkv'
import { Annotation, START, StateGraph } from '@langchain/langgraph'
import { afterAll, describe, expect, test } from 'vitest'
import { fresh } from './differential.ts'

const db = await connect()
afterAll(() => db.close())

/** The calls of `work`. Those that are in flight together make one round trip. */
async function costOf(work: () => Promise<unknown>) {
  const cost = { calls: [], roundTrips: 0 }
  let inFlight = 0
  const subscriber = {
    start({ operation }) {
      cost.calls.push(operation)
      if (inFlight++ === 0) cost.roundTrips++
    },
    asyncEnd: () => inFlight--,
  }
  tracingChannel('coppice:call').subscribe(subscriber)
  await work().finally(() => tracingChannel('coppice:call').unsubscribe(subscriber))
  return cost
}

describe('costs', () => {
  test('a request that reads its session does not rewrite it', async () => {
    const store = new SessionStore(db, { prefix: fresh() })
    const call = (method: string, ...args) => promisify(store[method].bind(store))('a', ...args)
    await call('set', { cookie: { originalMaxAge: null }, user: 'ada' })
    const { calls } = await costOf(async () => call('touch', store.createSession({}, await call('get'))))
    expect(calls).toEqual(['get', 'expire'])
  })

  test("Keyv's get is a plain get", async () => {
    expect((await costOf(() => createKeyv(db).get('a'))).calls).toEqual(['get'])
  })

  test("express-rate-limit's decrement is one transaction", async () => {
    const store = new RateStore(db, { prefix: fresh() })
    await store.increment('ada')
    expect((await costOf(() => store.decrement('ada'))).calls).toEqual(['txn'])
  })

  test("LangGraph's history of 99 checkpoints takes at most five round trips", async () => {
    const graph = new StateGraph(Annotation.Root({ n: Annotation }))
      .addNode('step', () => ({ n: 1 }))
      .addEdge(START, 'step')
      .compile({ checkpointer: new CoppiceSaver(db, { prefix: fresh() }) })
    const config = { configurable: { thread_id: 't' } }
    for (let i = 0; i < 33; i++) await graph.invoke({ n: 0 }, config)
    const steps = []
    const { roundTrips } = await costOf(async () => {
      for await (const { metadata } of graph.getStateHistory(config)) steps.push(metadata.step)
    })
    expect(steps).toEqual(Array.from({ length: 99 }, (_, i) => 97 - i))
    expect(roundTrips).toBeLessThanOrEqual(5)
  })
})
