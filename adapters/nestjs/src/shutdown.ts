// Places the module's shutdown around that of the application's providers:
//
// 1. The first `onModuleDestroy` stops the cron jobs.
// 2. The first `onApplicationShutdown` waits for the running jobs and methods. The providers have been told to stop by then,
//    and the HTTP server is closed, but their pools are still open. From then on, only the other hooks can call a method.
// 3. The last `onApplicationShutdown` closes the connection.
//
// Nest calls each hook module by module, sorted by their distance from the root: Nest 10 begins with the farthest, and
// later versions with the nearest. The hooks are therefore installed at both ends of that order.
import { Inject, Module, type OnApplicationShutdown, type OnModuleDestroy } from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import type { Db } from '@coppice/vkv'
import type { CronOnceJobs } from './cron-once.ts'
import type { RunningMethods } from './running.ts'

const HOOK = 'onApplicationShutdown'

export interface Connection {
  readonly db: Db
  /** False for a `Db` of the application, whose work goes on after the shutdown. */
  readonly isOwn: boolean
  close(): Promise<void>
}

/** A provider of `CoppiceModule`, at the far end. */
export class Shutdown implements OnModuleDestroy, OnApplicationShutdown {
  readonly #modules: ModulesContainer
  readonly #jobs: CronOnceJobs
  readonly #running: RunningMethods
  readonly #connection: Connection
  #hasWaited = false

  constructor(modules: ModulesContainer, jobs: CronOnceJobs, running: RunningMethods, connection: Connection) {
    this.#modules = modules
    this.#jobs = jobs
    this.#running = running
    this.#connection = connection
  }

  onModuleDestroy(): Promise<void> {
    return this.#jobs.stop()
  }

  async onApplicationShutdown(): Promise<void> {
    const { db, isOwn } = this.#connection
    // A job whose call of a method is refused would use up its attempts.
    if (isOwn && !this.#hasWaited) await db.closeWorkers()
    await this.#running.finish(isOwn)
    if (this.#hasWaited) return this.#connection.close()
    this.#hasWaited = true
    for (const { providers, controllers } of this.#modules.values())
      for (const wrapper of [...providers.values(), ...controllers.values()])
        for (const each of [wrapper, ...wrapper.getStaticTransientInstances()])
          this.#admitHookOf(each?.instance as object | undefined)
  }

  /** A call does not show that it comes from a hook, so the hook is wrapped for its next call. */
  #admitHookOf(instance: Partial<OnApplicationShutdown> | undefined): void {
    if (typeof instance?.[HOOK] !== 'function') return
    const own = Object.getOwnPropertyDescriptor(instance, HOOK)
    const value = (signal?: string) => {
      if (own === undefined) Reflect.deleteProperty(instance, HOOK)
      else Reflect.defineProperty(instance, HOOK, own)
      return this.#running.admit((): unknown => instance[HOOK]!(signal))
    }
    Reflect.defineProperty(instance, HOOK, { configurable: true, value })
  }
}

/** The module at the near end, which calls the same hooks. */
export class ShutdownOrderModule implements OnModuleDestroy, OnApplicationShutdown {
  static {
    Inject(ModulesContainer)(this, undefined, 0)
    Module({})(this)
  }

  readonly #modules: ModulesContainer

  constructor(modules: ModulesContainer) {
    this.#modules = modules
    for (const module of modules.values()) {
      if (module.metatype === ShutdownOrderModule) module.distance = -1
      else if (module.providers.has(Shutdown)) module.distance = Infinity
    }
  }

  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.#shutdowns.map((shutdown) => shutdown.onModuleDestroy()))
  }

  async onApplicationShutdown(): Promise<void> {
    await Promise.all(this.#shutdowns.map((shutdown) => shutdown.onApplicationShutdown()))
  }

  /** One for each import of `CoppiceModule`. */
  get #shutdowns(): Shutdown[] {
    const instances = [...this.#modules.values()].map((module) => module.providers.get(Shutdown)?.instance)
    return instances.filter((instance) => instance instanceof Shutdown)
  }
}
