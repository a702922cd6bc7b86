// Cron jobs of providers. Only one of the application's processes executes each scheduled run.
import { CoppiceRunCoordinator } from '../../node-cron/src/index.ts'
import { CoppiceError, type Db } from '@coppice/vkv'
import { Inject, Injectable, type OnApplicationBootstrap } from '@nestjs/common'
import { DiscoveryService } from '@nestjs/core'
import cron, { type RunCoordinator, type ScheduledTask, type TaskOptions } from 'node-cron'
import { nextTurn, sleep } from './real-timers.ts'
import { RUNNING, type RunningMethods } from './running.ts'
import { COPPICE } from './tokens.ts'

/** The options of a node-cron task. `name` identifies the job across processes; the default is `Class.method`. */
export type CronOnceOptions = Omit<TaskOptions, 'distributed' | 'runCoordinator'>

interface Job {
  readonly method: string | symbol
  readonly expression: string
  readonly options: CronOnceOptions
}

const jobsByClass = new WeakMap<object, Job[]>()

/** Runs the method on this cron schedule, each time in only one of the application's processes. */
export function CronOnce(expression: string, options: CronOnceOptions = {}): MethodDecorator {
  return (target, method) => {
    const jobs = jobsByClass.get(target) ?? []
    jobs.push({ method, expression, options })
    jobsByClass.set(target, jobs)
  }
}

/** Starts and stops the jobs together with the application. */
export class CronOnceJobs implements OnApplicationBootstrap {
  // Node runs no decorators, so they are applied by hand.
  static {
    Inject(DiscoveryService)(this, undefined, 0)
    Inject(COPPICE)(this, undefined, 1)
    Inject(RUNNING)(this, undefined, 2)
    Injectable()(this)
  }

  readonly #discovery: DiscoveryService
  readonly #db: Db
  readonly #running: RunningMethods
  #coordinator: RunCoordinator | undefined
  readonly #tasks: ScheduledTask[] = []

  constructor(discovery: DiscoveryService, db: Db, running: RunningMethods) {
    this.#discovery = discovery
    this.#db = db
    this.#running = running
  }

  onApplicationBootstrap(): void {
    const wrappers = [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]
    const instances = new Set<unknown>()
    for (const wrapper of wrappers) {
      const instance: unknown = wrapper.instance
      if (!(instance instanceof Object) || jobsOf(instance).length === 0) continue
      // Nest keeps only a placeholder for such a provider, and never runs its constructor.
      if (wrapper.isTransient || !wrapper.isDependencyTreeStatic()) throw notSingleton(instance)
      instances.add(instance)
    }
    const [db, running] = [this.#db, this.#running]
    for (const instance of instances as Set<Record<string | symbol, () => unknown>>) {
      for (const { method, expression, options } of jobsOf(instance)) {
        // An application without jobs works with any version of node-cron.
        this.#coordinator ??= coordinatorOf(db, running)
        const name = options.name ?? `${instance.constructor.name}.${String(method)}`
        const distributed = { ...options, name, distributed: true, runCoordinator: this.#coordinator }
        const run = () => db.waitUntil(running.run(() => instance[method]!()))
        this.#tasks.push(cron.schedule(expression, run, distributed))
      }
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#tasks.splice(0).map((task) => task.destroy()))
  }
}

function coordinatorOf(db: Db, running: RunningMethods): RunCoordinator {
  const coordinator = new CoppiceRunCoordinator(db)
  // No other process executes a run that this one has claimed, so a shutdown waits until node-cron has started it.
  // node-cron 4.4 does that in a timer without delay.
  const shouldRun = (key: string, ttlMs: number) => {
    const claim = coordinator.shouldRun(key, ttlMs)
    void running.run(async () => {
      await Promise.allSettled([claim])
      await nextTurn()
      await sleep(0)
    })
    return claim
  }
  // In a bundle the coordinator cannot read the version. An older node-cron would run each job in every process.
  if (typeof cron.setRunCoordinator === 'function') return { shouldRun }
  const message = '@CronOnce needs node-cron 4.4.1 or newer, but this one has no run coordinators'
  throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

function notSingleton({ constructor }: object): CoppiceError {
  const message =
    `@CronOnce cannot run a method of ${constructor.name}, because that provider is transient or request-scoped, or depends ` +
    'on a request-scoped one. Move the job to a singleton provider, and get the others from ModuleRef.resolve.'
  return new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

/** The jobs of the instance's class and of its base classes. The schedule of a subclass replaces that of its base. */
function jobsOf(instance: object): Job[] {
  const jobs: Job[] = []
  for (let of: unknown = Object.getPrototypeOf(instance); of instanceof Object; of = Object.getPrototypeOf(of))
    jobs.push(...(jobsByClass.get(of) ?? []).filter(({ method }) => !jobs.some((job) => job.method === method)))
  return jobs
}
