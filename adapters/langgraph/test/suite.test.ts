// LangGraph's own suite for checkpointers, and our tests of concurrent workers with real graphs.
import { AsyncResource } from 'node:async_hooks'
import { deltaChannelHistoryTests, specTest } from '@langchain/langgraph-checkpoint-validation'
import { Annotation, DeltaChannel, END, interrupt, MemorySaver, Send, START, StateGraph } from '@langchain/langgraph'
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

const deltaChannel = () => new DeltaChannel((state, writes) => [...(state ?? []), ...writes.flat()])

/** A graph that stops before its only node, which adds `name` to a delta channel. */
function deltaGraphOf(checkpointer: CoppiceSaver, name: string) {
  return new StateGraph(Annotation.Root({ said: deltaChannel }))
    .addNode('answer', () => ({ said: [name] }))
    .addEdge(START, 'answer')
    .compile({ checkpointer, interruptBefore: ['answer'] })
}

function latch() {
  let open = () => {}
  const opened = new Promise<void>((resolve) => (open = resolve))
  return { open, opened }
}

/** Makes each call of the saver's method wait for `step`. */
function before(saver: CoppiceSaver, method: 'put' | 'putWrites', step: () => Promise<unknown>) {
  const call = saver[method].bind(saver)
  saver[method] = (...args) => step().then(() => call(...args))
}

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

  test.each(['sync', 'async', 'exit'])('a refused run adds nothing to a delta channel (%s)', async (durability) => {
    const config = { ...thread('t'), durability }
    const [ada, ben] = ['ada', 'ben'].map((name) => deltaGraphOf(saverOf(`window-${durability}/`), name))
    await ada.invoke({ said: ['hello'] }, config)

    // Both runs resume the thread. Ada's stores its result first, but its checkpoint waits for the end of Ben's run.
    const [benHasRead, adaHasWritten] = [latch(), latch()]
    before(ben.checkpointer, 'putWrites', () => (benHasRead.open(), adaHasWritten.opened))
    before(ada.checkpointer, 'put', () => (adaHasWritten.open(), ofBen.catch(() => undefined)))
    const ofBen = ben.invoke(null, config)
    await benHasRead.opened
    const runs = await Promise.allSettled([ada.invoke(null, config), ofBen])

    expect(runs.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { code: 'CONFLICT' } }])
    expect((await ada.getState(config)).values).toEqual(runs.find(({ status }) => status === 'fulfilled').value)
  })

  test('a run is accepted after another has died between its result and its checkpoint', async () => {
    const [ada, ben] = ['ada', 'ben'].map((name) => deltaGraphOf(saverOf('died/'), name))
    await ada.invoke({ said: ['hello'] }, thread('t'))
    before(ada.checkpointer, 'put', () => Promise.reject(new Error('died')))
    await expect(ada.invoke(null, thread('t'))).rejects.toThrow('died')
    await ben.invoke(null, thread('t'))
    expect((await ben.getState(thread('t'))).values.said).toEqual(['hello', 'ada'])
  })

  test('the parallel tasks of the only run are accepted', async () => {
    const graph = new StateGraph(Annotation.Root({ said: deltaChannel }))
      .addNode('say', ({ word }) => ({ said: [word] }))
      .addConditionalEdges(START, () => Array.from({ length: 20 }, (_, word) => new Send('say', { word })))
      .compile({ checkpointer: saverOf(), interruptBefore: ['say'] })
    await graph.invoke({ said: [] }, thread('t'))
    await graph.updateState(thread('t'), { said: ['edited'] })
    await graph.invoke(null, thread('t'))
    expect((await graph.getState(thread('t'))).values.said).toHaveLength(21)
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

describe.each(['sync', 'async', 'exit'])('@coppice/langgraph', (durability) => {
  const config = { ...thread('t'), durability }

  /** A graph whose second step calls `stop`, if the last input is 'stop', and then never ends. */
  function stoppedGraphOf(checkpointer, stop: () => unknown, shape = 'plain') {
    const plain = Annotation({ reducer: (all, more) => [...all, ...more], default: () => [] })
    const State = Annotation.Root({ said: shape === 'delta' ? deltaChannel : plain })
    const answer = async ({ said }) => {
      if (said.at(-2) === 'stop') await new Promise(() => stop())
      return { said: ['answer'] }
    }
    const steps = new StateGraph(State).addSequence({ plan: () => ({ said: ['plan'] }), answer }).addEdge(START, 'plan')
    if (shape !== 'subgraph') return steps.compile({ checkpointer })
    const outer = new StateGraph(State).addNode('inner', steps.compile({ checkpointer: true })).addEdge(START, 'inner')
    return outer.compile({ checkpointer })
  }

  async function abortRun(checkpointer, shape?: string) {
    const stop = new AbortController()
    const graph = stoppedGraphOf(checkpointer, () => stop.abort(new Error('stopped')), shape)
    await expect(graph.invoke({ said: ['stop'] }, { ...config, signal: stop.signal })).rejects.toThrow('stopped')
    return graph
  }

  const sequels = {
    'the next run': (graph) => graph.invoke({ said: ['next'] }, config),
    'the state': async (graph) => (await graph.getState(config)).values,
    'the history': async (graph) => (await historyOf(graph, config)).length,
    'an edit': async (graph) =>
      (await graph.getState(await graph.updateState(config, { said: ['edit'] }, START))).values,
    'a deletion': (graph) => graph.checkpointer.deleteThread('t').then(() => historyOf(graph, config)),
  }
  const cases = Object.keys(sequels).flatMap((name) => ['plain', 'delta', 'subgraph'].map((shape) => [name, shape]))
  test.each(cases)(`%s after an abort agrees with MemorySaver (%s, ${durability})`, async (name, shape) => {
    const reference = await abortRun(new MemorySaver(), shape)
    // MemorySaver has saved everything by the next turn of the event loop.
    await new Promise(setImmediate)
    const expected = await sequels[name](reference)
    expect(await sequels[name](await abortRun(saverOf(), shape))).toEqual(expected)
  })

  test(`the run after an abort may use another saver (${durability})`, async () => {
    const prefix = `aborted-${durability}/`
    await abortRun(saverOf(prefix))
    const { said } = await stoppedGraphOf(saverOf(prefix), () => {}).invoke({ said: ['next'] }, config)
    expect(said).toEqual(['stop', 'plan', 'next', 'plan', 'answer'])
  })

  test(`a late write of an aborted run does not overtake the next run (${durability})`, async () => {
    const saver = saverOf()
    const [stop, nextHasRead] = [new AbortController(), latch()]
    const late: Promise<unknown>[] = []
    for (const method of ['put', 'putWrites']) {
      const call = saver[method].bind(saver)
      saver[method] = async (given, ...args) => {
        if (!given.signal.aborted) return (nextHasRead.open(), await Promise.allSettled(late), call(given, ...args))
        late.push(nextHasRead.opened.then(() => call(given, ...args)))
        return late.at(-1)
      }
    }
    const graph = graphOf(saver, 'x')
    stop.abort()
    await expect(graph.invoke({ said: ['stop'] }, { ...config, signal: stop.signal })).rejects.toThrow()
    await expect.poll(() => late.length).toBeGreaterThan(0)
    expect((await graph.invoke({ said: ['next'] }, config)).said).toEqual(['next', 'x 1', 'x 2'])
    await expect(late[0]).rejects.toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
  })

  test(`of two live runs after an abort, exactly one succeeds (${durability})`, async () => {
    const saver = saverOf()
    await abortRun(saver)
    // No write is stored before both runs have read the thread.
    const [writers, bothHaveRead] = [new Set(), latch()]
    for (const method of ['put', 'putWrites']) {
      const call = saver[method].bind(saver)
      saver[method] = async (given, ...args) => {
        if (!given.signal.aborted && writers.add(given.signal).size === 2) bothHaveRead.open()
        if (!given.signal.aborted) await bothHaveRead.opened
        return call(given, ...args)
      }
    }
    const runs = await Promise.allSettled(
      ['a', 'b'].map((name) => graphOf(saver, name).invoke({ said: [name] }, config)),
    )
    expect(runs.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { code: 'CONFLICT' } }])
    const { value } = runs.find(({ status }) => status === 'fulfilled')
    expect((await graphOf(saver, 'x').getState(config)).values).toEqual(value)
  })
})
