// Both versions of the post office, and the workload of its clients.
import { nodeBytes } from '@coppice/runtime'
import { command, defineMachine, query } from '@coppice/machine'
import { z } from 'zod'
import { startCourier } from '../../../packages/machine/src/client/courier.ts'

/** The group calls itself, and the courier delivers that call like any other. */
const GROUP = 'main'
const letter = z.object({ n: z.number() })
const mail = z.object({ n: z.number(), key: z.string() })

/** The commands that both versions share. `of` finds a letter's record, whose layout differs between the versions. */
const commandsBy = (of) => ({
  handIn: command((state, _, context) => {
    const n = ++state.last
    of(state, n)
    context.after('150ms', 'stamp', { n })
    context.emit('mail', { n })
    context.call(GROUP, 'weigh', { n }, { then: 'weighed' })
    return n
  }),
  stamp: command(letter, (state, { n }) => void of(state, n).stamps++),
  weigh: command(letter, (state, { n }) => ++of(state, n).weighings),
  weighed: command(
    z.object({ input: letter, result: z.number() }),
    (state, { input: { n } }) => void of(state, n).answers++,
  ),
  mailed: command(mail, (state, { n, key }) => {
    const { keys } = of(state, n)
    if (!keys.includes(key)) keys.push(key)
  }),
})
const isDone = ({ stamps, weighings, answers }) => stamps + weighings + answers === 3
const fresh = () => ({ stamps: 0, weighings: 0, answers: 0, keys: [] })

/** Version 1 keeps a list of records, starting with that of letter 1. */
const inList = ({ letters }, n) => letters[n - 1] ?? letters[letters.push(fresh()) - 1]
/** Version 2 keeps a map by letter number. */
const inMap = ({ byNumber }, n) => byNumber.get(n) ?? byNumber.set(n, fresh()).get(n)

export const postBefore = defineMachine({
  name: 'post',
  version: 1,
  initial: () => ({ last: 0, letters: [] }),
  commands: commandsBy(inList),
  queries: { isDone: query(letter, ({ letters }, { n }) => isDone(letters[n - 1])) },
})
const next = defineMachine(
  {
    name: 'post',
    version: 2,
    initial: () => ({ last: 0, byNumber: new Map() }),
    commands: commandsBy(inMap),
    queries: { isDone: query(letter, ({ byNumber }, { n }) => isDone(byNumber.get(n))) },
    upgrade: { 2: ({ last, letters }) => ({ last, byNumber: new Map(letters.map((each, i) => [i + 1, each])) }) },
  },
  postBefore,
)

/** The clients also execute the effects. */
export const post = Object.assign((...args) => next(...args), next, {
  calls(clerk, caller) {
    const calls = next.calls(clerk, caller)
    const own = { clerk, bytes: nodeBytes, ...caller }
    const work = () => {
      const workers = [
        next.handleEffects({ clerk }, { mail: ({ n }, { key }) => calls.mailed({ n, key }) }),
        startCourier({ own, to: async () => own, from: GROUP, onError: () => undefined }),
      ]
      return { close: () => Promise.all(workers.map((worker) => worker.close())) }
    }
    return Object.assign(calls, { work })
  },
})

/** Submits a letter, and waits until it has been fully processed. */
export async function workload(calls, { sleep }) {
  const n = await calls.handIn()
  const workers = calls.work()
  try {
    do await sleep(200)
    while (!(await calls.isDone({ n })))
  } finally {
    await workers.close()
  }
}

/** The invariant that is checked after each log entry. */
export function check({ letters, byNumber = new Map(letters.entries()) }) {
  for (const [n, { stamps, weighings, answers, keys }] of byNumber)
    if (Math.max(stamps, weighings, answers, keys.length) > 1)
      throw new Error(`letter ${n}: ${stamps} stamps, ${weighings} weighings, ${answers} answers, keys ${keys.join()}`)
}
