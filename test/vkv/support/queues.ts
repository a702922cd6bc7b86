// A store in virtual time for the tests of queues, with the primary's admission and the clients' warnings.
import { CoppiceError } from '@coppice/protocol'
import { Db, type Job } from '@coppice/vkv/core'
import { World } from './memory-clerk.ts'

export const NONE = { ready: 0, delayed: 0, running: 0, dead: 0 }

export function setUp(seed = 1) {
  const world = new World(seed, [])
  const { machine } = world.driven
  const warnings: string[] = []
  const space = { isFull: false }
  const connect = () => {
    const clerk = world.client()
    const diagnostics = { isTracing: false, warn: (message: string) => warnings.push(message) }
    const submit = clerk.submit.bind(clerk)
    clerk.submit = (b, options) => {
      const refuse = (code: 'INVALID_ARGUMENT' | 'NO_SPACE', message: string) =>
        sleep(1).then(() => Promise.reject(new CoppiceError(message, { code, outcome: 'not-applied' })))
      const problem = machine.validateOperation(b, 0, b.length)
      if (problem !== undefined) return refuse('INVALID_ARGUMENT', problem)
      const lack =
        space.isFull && !machine.allowedWhenFull(b, 0, b.length) ? 'full' : machine.quotaRefusal(b, 0, b.length)
      if (lack !== undefined) return refuse('NO_SPACE', lack)
      return submit(machine.loggedForm(b, 0, b.length, space.isFull) ?? b, options)
    }
    return { clerk, db: new Db(Object.assign(clerk, { diagnostics }) as never, world.ports) }
  }
  const run = <T>(promise: Promise<T>): Promise<T> => world.run(promise)
  const sleep = (ms: number) => new Promise<void>((resolve) => void world.after(ms, resolve))
  return { world, machine, warnings, space, connect, run, sleep, ...connect() }
}

export const untilAborted = ({ signal }: Job) =>
  new Promise<void>((resolve) => signal.addEventListener('abort', resolve))

export const all = <T>(items: AsyncIterable<T>): Promise<T[]> => Array.fromAsync(items)
