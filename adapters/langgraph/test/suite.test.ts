// LangGraph's own suite for checkpointers, and our tests of concurrent workers with real graphs.
import { AsyncResource } from 'node:async_hooks'
import { deltaChannelHistoryTests, specTest } from '@langchain/langgraph-checkpoint-validation'
import { Annotation, DeltaChannel, END, interrupt, START, StateGraph } from '@langchain/langgraph'
import { connect } from '@coppice/vkv'
import { afterAll, describe, expect, test } from 'vitest'
import { CoppiceSaver } from '@coppice/langgraph'

const db = await connect()
afterAll(() => db.close())
let made = 0
const saverOf = (prefix = `graph${++made}/`) => new CoppiceSaver(db, { prefix })

describe('@langchain/langgraph-checkpoint-validation', () => {
  const initializer = { checkpointerName: '@coppice/langgraph', createCheckpointer: () => saverOf() }
  specTest(initializer)
  deltaChannelHistoryTests(initializer)
})

/** A graph of two steps; `between` runs before the second one. */
function graphOf(checkpointer: CoppiceSaver, name: string, between = () => Promise.resolve()) {
  const State = Annotation.Root({
    said: Annotation<string[]>({ reducer: (all, more) => [...all, ...more], default: () => [] }),
  })
  return new StateGraph(State)
    .addNode('first', () => ({ said: [`${name} 1`] }))
    .addNode('second', async () => {
      await between()
      return { said: [`${name} 2`] }
    })
    .addEdge(START, 'first')
    .addEdge('first', 'second')
    .addEdge('second', END)
    .compile({ checkpointer })
}

const thread = (id: string) => ({ configurable: { thread_id: id } })

async function historyOf(graph, config) {
  const states: { id: string; parent: string }[] = []
  for await (const { config: own, parentConfig } of graph.getStateHistory(config))
    states.push({ id: own.configurable.checkpoint_id, parent: parentConfig?.configurable.checkpoint_id })
  return states
}

describe('@coppice/langgraph', () => {
  test.each(['sync', 'async', 'exit'] as const)(
    'of two workers on one thread (%s), one is refused and the history stays linear',
    async (durability) => {
      const prefix = `fenced-${durability}/`
      const config = { ...thread('t'), durability }
      await graphOf(saverOf(prefix), 'before').invoke({ said: ['hello'] }, config)
      // The slow worker has started and is paused while the other one runs.
      let go = () => {}
      const held = new Promise<void>((resolve) => (go = resolve))
      let stands = () => {}
      const standing = new Promise<void>((resolve) => (stands = resolve))
      const slow = graphOf(saverOf(prefix), 'slow', () => (stands(), held)).invoke({ said: ['a'] }, config)
      await standing
      const fast = graphOf(saverOf(prefix), 'fast')
      const runs = Promise.allSettled([slow, fast.invoke({ said: ['b'] }, config).finally(go)])
      // With background writes, the slow worker's first checkpoint may arrive after the fast worker's read.
      const [refused, ...none] = (await runs).filter(({ status }) => status === 'rejected')
      expect(none).toEqual([])
      expect(refused.reason).toMatchObject({ code: 'CONFLICT', outcome: 'not-applied' })
      const winner = (await runs)[0] === refused ? ['b', 'fast 1', 'fast 2'] : ['a', 'slow 1', 'slow 2']
      expect((await fast.getState(config)).values.said.slice(-3)).toEqual(winner)
      const history = await historyOf(fast, config)
      expect(history.map(({ parent }) => parent)).toEqual([...history.slice(1).map(({ id }) => id), undefined])
    },
  )

  test.each(['plain', 'delta'])('reading older checkpoints lets no other run branch (%s channel)', async (kind) => {
    const joined = (all, more) => [...all, ...more]
    const said =
      kind === 'plain'
        ? Annotation({ reducer: joined, default: () => [] })
        : () => new DeltaChannel((state, writes) => writes.reduce(joined, state ?? []))
    const config = { ...thread('t'), durability: 'sync' }
    async function answer(state) {
      if (state.said.at(-1) !== 'slow') return { said: ['answer'] }
      // Another request runs the same thread, and a page then shows all its states.
      await outside(async () => {
        await graph.invoke({ said: ['fast'] }, config)
        for await (const past of graph.getStateHistory(config)) await graph.getState(past.config)
      })
      return { said: ['late answer'] }
    }
    const outside = AsyncResource.bind((work) => work())
    const builder = new StateGraph(Annotation.Root({ said })).addNode('answer', answer).addEdge(START, 'answer')
    const graph = builder.compile({ checkpointer: saverOf() })
    await expect(graph.invoke({ said: ['slow'] }, config)).rejects.toMatchObject({ code: 'CONFLICT' })
    expect((await graph.getState(config)).values.said).toEqual(['slow', 'fast', 'answer'])
  })

  test('the only run is accepted, whichever checkpoint it starts from', async () => {
    const graph = graphOf(saverOf(), 'x')
    await graph.invoke({ said: ['one'] }, thread('t'))
    const ids = [...(await historyOf(graph, thread('t'))).map(({ id }) => id), '1ef00000-0000-6000-8000-000000000000']
    for (const durability of ['sync', 'async', 'exit']) {
      for (const checkpoint_id of ids) {
        const config = { configurable: { thread_id: 't', checkpoint_id }, durability, metadata: { user: 'ada' } }
        expect((await graph.invoke({ said: ['two'] }, config)).said.slice(-3)).toEqual(['two', 'x 1', 'x 2'])
      }
    }
  })

  test('of two workers on a new thread, one is refused', async () => {
    const prefix = 'new/'
    const graphs = ['a', 'b'].map((name) => graphOf(saverOf(prefix), name))
    const runs = await Promise.allSettled(graphs.map((graph) => graph.invoke({ said: [] }, thread('t'))))
    const failed = runs.filter(({ status }) => status === 'rejected')
    // The two runs may also have happened one after the other.
    for (const { reason } of failed) expect(reason).toMatchObject({ code: 'CONFLICT' })
    const history = await historyOf(graphs[0], thread('t'))
    expect(new Set(history.map(({ parent }) => parent)).size).toBe(history.length)
  })

  test('a subgraph that another worker overtakes fails the run, even if it then interrupts', async () => {
    const State = Annotation.Root({ said: Annotation<string>() })
    const other = saverOf('overtaken/')
    async function ask(_state, { configurable: { thread_id } }) {
      // Another worker's subgraph writes a checkpoint after this one has read its own.
      const { config, checkpoint, metadata } = await other.getTuple({
        configurable: { thread_id, checkpoint_ns: 'inner' },
      })
      await other.put(config, { ...checkpoint, id: `${checkpoint.id}0` }, metadata, {})
      return { said: 'first' }
    }
    const inner = new StateGraph(State)
      .addSequence({ ask, wait: () => ({ said: interrupt('pay?') }) })
      .addEdge(START, 'ask')
      .compile({ checkpointer: true })
    const outer = new StateGraph(State).addNode('inner', inner).addEdge(START, 'inner')
    const graph = outer.compile({ checkpointer: saverOf('overtaken/') })
    const run = graph.invoke({ said: 'hello' }, { ...thread('t'), durability: 'sync' })
    await expect(run).rejects.toMatchObject({ code: 'CONFLICT' })
  })

  test('a run from a past checkpoint branches off, as LangGraph documents', async () => {
    const graph = graphOf(saverOf(), 'x')
    await graph.invoke({ said: ['one'] }, thread('t'))
    await graph.invoke({ said: ['two'] }, thread('t'))
    const states = []
    for await (const state of graph.getStateHistory(thread('t'))) states.push(state)
    const past = states.find(({ next, values }) => next[0] === 'second' && !values.said.includes('two'))
    const again = await graph.invoke(null, past.config)
    expect(again.said).toEqual(['one', 'x 1', 'x 2'])
    expect((await graph.getState(thread('t'))).values.said).toEqual(['one', 'x 1', 'x 2'])
    await graph.updateState(past.config, { said: ['edited'] })
    expect((await graph.getState(thread('t'))).values.said).toEqual(['one', 'x 1', 'edited'])
  })

  test('unchanged channels are stored once', async () => {
    const saver = saverOf('unchanged/')
    const graph = graphOf(saver, 'x')
    await graph.invoke({ said: ['one'] }, thread('t'))
    const changes = (await historyOf(graph, thread('t'))).length
    const values = []
    for await (const key of db.kv.keys({ prefix: 'unchanged/t/value/' })) if (key.endsWith('/said')) values.push(key)
    expect(values.length).toBeLessThan(changes)
    await saver.deleteThread('t')
    expect(await db.kv.count({ prefix: 'unchanged/' })).toBe(0)
  })
})
