// Programs in which a machine emits effects, and a few worker processes handle them. Handlers are quick or slow, and
// some fail. Workers start, close and are killed. The programs observe when each attempt begins, and how each effect ends.
import { z } from 'zod'
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'

export const since = '0.2.0'
export const CALLS = ['emit', 'startWorker']

const WORKERS = ['w1', 'w2', 'w3']
const NAMES = ['mail', 'export']
/** After a kill, new effects keep coming for longer than a lease and the retries after it. */
const AFTER_KILL = { steps: 8, forMs: 6_000 }

export function draw(d) {
  const replicas = d.chance(0.05) ? 3 : 1
  const options = { tries: d.pick([2, 3, 12]), backoff: d.pick([300, '1s']), concurrency: 30 }
  const waiting = WORKERS.slice(0, d.int(2, 3))
  const running = []
  const emit = () => ({
    action: 'emit',
    effects: d.times(1, 2, () => {
      const takesMs = d.pick([0, 700, 1_000_000])
      return { name: d.pick(NAMES), takesMs, failures: takesMs < 1_000 ? d.pick([0, 0, 0, 1, 2]) : 0 }
    }),
  })
  const startWorker = () => {
    running.push(waiting.shift())
    return { action: 'startWorker', client: running.at(-1), names: d.some(NAMES, 0.8) }
  }
  const stop = () => running.splice(d.int(0, running.length - 1), 1)[0]
  let hasKilled = false
  const steps = d.times(8, 12, () => {
    const step = d.oneOf(
      [6, emit],
      [waiting.length > 0 && (running.length === 0 ? 12 : 2), startWorker],
      [running.length > 0 && !hasKilled && 2, () => ((hasKilled = true), { fault: { kind: 'kill', client: stop() } })],
      [running.length > 1 && 0.3, () => ({ action: 'closeWorker', client: stop() })],
    )
    if (replicas > 1 && step.action === 'emit' && d.chance(0.15))
      return { ...step, fault: drawServerFault(d), forMs: RECOVERY_MS }
    return { ...step, forMs: d.pick([200, 200, 4_000]) }
  })
  for (let i = 0; hasKilled && i < AFTER_KILL.steps; i++) steps.push({ ...emit(), forMs: AFTER_KILL.forMs })
  steps.push({ forMs: RECOVERY_MS })
  return { replicas, clients: ['app', ...WORKERS], options, steps }
}

const machineOf = ({ defineMachine, command }) =>
  defineMachine({
    name: 'effects',
    version: 1,
    initial: () => ({}),
    commands: {
      emit: command(z.any(), (_, effects, context) => effects.forEach((effect) => context.emit(effect.name, effect))),
    },
  })

export async function start(run) {
  const machine = machineOf(run.sdk.machine)
  await run.start({ machine })
  const app = run.clients.get('app')
  const workers = new Map()
  /** By id: when the effect last became ready, its attempts so far, and the worker that is running it. */
  const effects = new Map()
  let end
  const ended = new Promise((resolve) => (end = resolve))

  const handlerOf =
    (worker) =>
    async ({ id, takesMs, failures }, { tries, key }) => {
      if (run.killed.has(worker)) return ended
      const effect = effects.get(id)
      const attempt = ++effect.attempts
      const value = { tries, hasSameKey: key === (effect.key ??= key), runsTwice: effect.worker !== undefined }
      const note = { isAfterLoss: effect.isLost, worker }
      run.observe(`attempt ${attempt} of effect ${id}`, [id], { value, note, ms: run.elapsedMs - effect.readyMs })
      effect.worker = worker
      await new Promise((resolve) => {
        const timer = setTimeout(resolve, takesMs)
        void ended.then(() => resolve(clearTimeout(timer)))
      })
      if (run.killed.has(worker)) return ended
      Object.assign(effect, { worker: undefined, readyMs: run.elapsedMs })
      if (effect.failures++ < failures) throw new Error('refused')
      effect.isDone = true
    }

  run.onKill = (worker) => {
    for (const [id, effect] of effects) {
      const isLost = effect.worker === worker
      run.observe(`whether ${worker} had effect ${id}`, [id], { value: isLost, isChoice: true })
      if (isLost) Object.assign(effect, { isLost, worker: undefined, readyMs: run.elapsedMs })
    }
  }

  const actions = {
    emit(step) {
      const emitted = step.effects.map((effect, index) => ({ ...effect, id: `${step.id}.${index}` }))
      for (const { id } of emitted) effects.set(id, { readyMs: run.elapsedMs, attempts: 0, failures: 0, isLost: false })
      return app.machine(machine).emit(emitted)
    },
    startWorker({ client, names }) {
      const handlers = Object.fromEntries(names.map((name) => [name, handlerOf(client)]))
      const own = machineOf(run.sdk.machineOfProcess[WORKERS.indexOf(client)])
      workers.set(client, own.handleEffects(run.clients.get(client), handlers, run.program.options))
    },
    // The call ends with the worker's last attempt, and the worker was free to take any.
    closeWorker: ({ client }) => void workers.get(client)?.close(),
  }

  async function finish() {
    const dead = await machine.deadEffects(app)
    for (const [id, { isDone = false, isLost }] of effects) {
      const value = { isDone, triesUntilDead: dead.find(({ payload }) => payload.id === id)?.tries }
      run.observe(`the end of effect ${id}`, [id], { value, note: { isAfterLoss: isLost } })
    }
  }
  // The next program uses the same modules, so no handler may still be running.
  run.cleanups.push(end, () => Promise.all([...workers.values()].map((worker) => worker.close())))
  return { act: (step) => run.call(step, [`step ${step.id}`], () => actions[step.action](step)), finish }
}
