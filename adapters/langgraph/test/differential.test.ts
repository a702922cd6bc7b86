// Graphs on CoppiceSaver, compared with the same graphs on LangGraph's MemorySaver. One worker runs, interrupts,
// resumes, edits and replays a thread, so no call may end in a conflict.
import { CoppiceSaver } from '@coppice/langgraph'
import { connect } from '@coppice/vkv'
import { Annotation, Command, interrupt, MemorySaver, Send, START, StateGraph } from '@langchain/langgraph'
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint'
import { afterAll, describe, expect, test } from 'vitest'
import { expectSameResults, fresh, LARGE_BATCH, SEEDS } from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

// Subgraphs return the entries that they were given, so the log keeps only its end.
const State = Annotation.Root({ log: Annotation({ reducer: (a, b) => [...a, ...b].slice(-12), default: () => [] }) })
const says = (text: string) => () => ({ log: [text] })
const chain = (nodes) => new StateGraph(State).addSequence(nodes).addEdge(START, Object.keys(nodes)[0])
const asking = (checkpointer) =>
  chain({ prepare: says('prepared'), ask: () => ({ log: [interrupt('pay?')] }) }).compile({ checkpointer })

const GRAPHS = {
  plain: () => chain({ begin: says('begun'), ask: () => ({ log: [interrupt('pay?')] }), end: says('ended') }),
  subgraph: () => chain({ begin: says('begun'), inner: asking(undefined) }),
  subgraphWithMemory: () => chain({ begin: says('begun'), inner: asking(true) }),
  nestedSubgraphs: () =>
    chain({ begin: says('begun'), middle: chain({ inner: asking(true) }).compile({ checkpointer: true }) }),
  fanOut: () =>
    chain({ begin: says('begun') })
      .addNode('inner', chain({ work: says('worked') }).compile())
      .addConditionalEdges('begin', () => [1, 2, 3].map((n) => new Send('inner', { log: [`part ${n}`] }))),
}
const THREADS = ['order-7', 't'.repeat(1_200)]

async function historyOf(graph, thread_id: string) {
  const states = []
  for await (const state of graph.getStateHistory({ configurable: { thread_id } })) states.push(state)
  return states
}
const shown = ({ values, next, metadata, tasks }) => ({
  values,
  next,
  step: metadata?.step,
  source: metadata?.source,
  asks: tasks.flatMap(({ interrupts }) => interrupts.map(({ value }) => value)),
})

/** `subject()` compiles the graph. For Coppice it sometimes takes a new saver, as a restarted worker would. */
function operationsOf(durability: string) {
  const thread = (random) => [random.pick(THREADS), random.below(1_000)]
  const run = async (graph, input, { configurable }) => (await graph.invoke(input, { configurable, durability }))?.log
  const on = (work) => (subject, thread_id, n) => work(subject(n), { configurable: { thread_id } }, n)
  const fromThePast = (work) =>
    on(async (graph, { configurable }, n) => {
      const states = (await historyOf(graph, configurable.thread_id)).filter(({ next }) => next.length > 0)
      return states.length === 0 ? undefined : work(graph, states[n % states.length].config, n)
    })
  const resume = on(async (graph, config, n) =>
    shown(await graph.getState(config)).asks.length > 0 ? run(graph, new Command({ resume: `yes ${n}` }), config) : [],
  )
  return {
    invoke: [thread, on((graph, config, n) => run(graph, { log: [`input ${n}`] }, config))],
    resume: [thread, resume],
    resumeAgain: [thread, resume],
    replay: [thread, fromThePast((graph, config) => run(graph, null, config))],
    restart: [thread, fromThePast((graph, config, n) => run(graph, { log: [`anew ${n}`] }, config))],
    edit: [
      thread,
      fromThePast(async (graph, config, n) =>
        run(graph, null, await graph.updateState(config, { log: [`edit ${n}`] }, 'begin')),
      ),
    ],
    state: [thread, on(async (graph, config) => shown(await graph.getState(config, { subgraphs: true })))],
    history: [thread, async (subject, id, n) => (await historyOf(subject(n), id)).map(shown)],
    delete: [thread, (subject, id, n) => (n % 4 === 0 ? subject(n).checkpointer.deleteThread(id) : undefined)],
  }
}

describe('differential', () => {
  const cases = Object.keys(GRAPHS).flatMap((name, i) =>
    SEEDS.map((seed) => [name, ['sync', 'async', 'exit'][(seed + i) % 3], seed] as const),
  )
  test.each(cases)(
    'the saver agrees with MemorySaver for %s, %s and seed %i',
    async (name, durability, seed) => {
      const prefix = fresh()
      const compiled = (checkpointer) => GRAPHS[name]().compile({ checkpointer })
      const inMemory = compiled(new MemorySaver())
      let graph = compiled(new CoppiceSaver(db, { prefix }))
      const ours = (n: number) => (n % 5 === 0 ? (graph = compiled(new CoppiceSaver(db, { prefix }))) : graph)
      await expectSameResults({ ours, reference: () => inMemory }, operationsOf(durability), seed, 30)
    },
    300_000,
  )

  test('threads with ids of any length are listed and deleted separately', async () => {
    const ids = [950, 951, 983, 984, 2_000].map((length) => 't'.repeat(length))
    const listedBy = async (checkpointer) => {
      const graph = GRAPHS.plain().compile({ checkpointer })
      for (const thread_id of ids) await graph.invoke({ log: [] }, { configurable: { thread_id } })
      for (const id of [ids[0], ids[3]]) await checkpointer.deleteThread(id)
      const listed = []
      for await (const { config, metadata, pendingWrites } of checkpointer.list({}))
        listed.push([config.configurable.thread_id.length, metadata.step, pendingWrites.length].join())
      return [listed.sort(), (await historyOf(graph, ids[1])).map(shown)]
    }
    expect(await listedBy(new CoppiceSaver(db, { prefix: fresh() }))).toEqual(await listedBy(new MemorySaver()))
  })

  test('the saver agrees with MemorySaver on more writes than one transaction holds', async () => {
    const writes = Array.from({ length: LARGE_BATCH }, (_, i) => [`channel${i % 3}`, i])
    const pendingWritesOf = async (saver) => {
      const metadata = { source: 'input', step: -1, parents: {} }
      const config = await saver.put({ configurable: { thread_id: 't' } }, emptyCheckpoint(), metadata, {})
      await saver.putWrites(config, [...writes, ['__interrupt__', 'first']], 'task')
      await saver.putWrites(
        config,
        [
          ['channel0', 'too late'],
          ['__interrupt__', 'second'],
        ],
        'task',
      )
      return (await saver.getTuple(config)).pendingWrites
    }
    const wanted = await pendingWritesOf(new MemorySaver())
    expect(await pendingWritesOf(new CoppiceSaver(db, { prefix: fresh() }))).toEqual(wanted)
  })
})
