// The order of a shutdown on each supported version of Nest, whose hooks run in different orders.
import 'reflect-metadata'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { fresh } from '../../harness/differential.ts'
import { projectWithNest } from './projects.ts'

const db = await connect()
afterAll(() => db.close())

const versions = []
for (const major of [10, 11, 12]) {
  const { load } = await projectWithNest(major)
  const names = ['@nestjs/common', '@nestjs/core', 'coppice/nestjs']
  versions.push([major, Object.assign({}, ...(await Promise.all(names.map(load))))])
}

describe.each(versions)('@coppice/nestjs', (major, nest) => {
  const { COPPICE, CoppiceModule, CronOnce, Global, Inject, Locked, Injectable, Module, NestFactory, Scope } = nest

  function decorate({ prototype }, method: string, decorator) {
    const descriptor = Object.getOwnPropertyDescriptor(prototype, method)
    Object.defineProperty(prototype, method, Reflect.decorate([decorator], prototype, method, descriptor))
  }

  /**
   * Starts an application with a pool in its root module, in an imported one, and in two global ones. `events` gets the
   * end of each pool, which then writes to the store.
   */
  async function start(Jobs, events: string[], options = {}) {
    const moduleOf = (name: string, imports = [], providers = []) => {
      class Pool {
        async onApplicationShutdown() {
          events.push('pool closed')
          await this.store.kv.put(fresh(), name)
          events.push('pool wrote')
        }
      }
      Inject(COPPICE)(Pool.prototype, 'store')
      class Part {}
      Module({ imports, providers: [Pool, ...providers] })(Part)
      if (name.startsWith('global')) Global()(Part)
      return Part
    }
    const imports = [moduleOf('global 1'), CoppiceModule.forRoot(options), moduleOf('global 2'), moduleOf('imported')]
    return NestFactory.createApplicationContext(moduleOf('root', imports, [Jobs].flat()), {
      logger: false,
      abortOnError: false,
    })
  }
  const POOLS = Array.from({ length: 4 }, () => ['pool closed', 'pool wrote']).flat()

  test(`methods end before the pools close, and the connection closes last (Nest ${major})`, async () => {
    const [events, begun, told] = [[], [], Promise.withResolvers()]
    class Jobs {
      async work(name: string) {
        begun.push(name)
        await told.promise
        await sleep(1_200)
        events.push('method ended')
      }
      locked() {
        return this.work('locked')
      }
      cron() {
        return this.work('cron')
      }
      // A method may run until one of the earlier hooks tells it to stop.
      beforeApplicationShutdown() {
        told.resolve()
      }
    }
    decorate(Jobs, 'locked', Locked(fresh()))
    decorate(Jobs, 'cron', CronOnce('* * * * * *', { name: fresh(), noOverlap: true }))
    const app = await start(Jobs, events)
    const store = app.get(COPPICE)
    // The second call waits for the lock.
    const calls = [app.get(Jobs).locked(), app.get(Jobs).locked()]
    await vi.waitUntil(() => begun.length === 2, 50_000)
    await Promise.all([app.close(), ...calls])
    expect(events).toEqual(['method ended', 'method ended', 'method ended', ...POOLS])
    expect(store.state).toBe('closed')
  })

  test(`a shutdown ends although calls keep coming, and cuts off none (Nest ${major})`, async () => {
    const [events, errors] = [[], new Set()]
    class Jobs {
      async outer() {
        await sleep(20)
        await this.inner().catch((error) => events.push(`inner call: ${error.code}`))
        events.push('method ended')
      }
      async inner() {}
    }
    for (const method of ['outer', 'inner']) decorate(Jobs, method, Locked(fresh()))
    const app = await start(Jobs, events)
    const loop = async () => {
      while (!events.includes('pool closed'))
        await app
          .get(Jobs)
          .outer()
          .catch(({ code }) => errors.add(code))
    }
    await Promise.all([loop(), loop(), loop(), app.close()])
    expect(events.slice(events.lastIndexOf('method ended') + 1)).toEqual(POOLS)
    expect([new Set(events.slice(0, -POOLS.length)), errors]).toEqual([new Set(['method ended']), new Set(['CLOSED'])])
  })

  test(`a hook can call a method, but an endless wait starts none after the pools close (Nest ${major})`, async () => {
    const [events, name] = [[], fresh()]
    const other = await db.lock(name)
    class Jobs {
      async lead() {
        events.push('led')
      }
      async flush() {
        events.push('flushed')
      }
      async onApplicationShutdown() {
        await other.release()
        await standby
        await this.flush()
      }
    }
    decorate(Jobs, 'lead', Locked(name, { wait: Infinity }))
    decorate(Jobs, 'flush', Locked(fresh(), { wait: Infinity }))
    const app = await start(Jobs, events)
    const standby = app
      .get(Jobs)
      .lead()
      .catch(({ code }) => events.push(code))
    await app.close()
    expect(events.filter((event) => !POOLS.includes(event))).toEqual(['CLOSED', 'flushed'])
  })

  test(`a queue's workers stop first, so none of their jobs is refused a method (Nest ${major})`, async () => {
    const [events, name] = [[], fresh()]
    class Flusher {
      async flush() {
        events.push('flushed')
      }
      async onApplicationShutdown() {
        await sleep(200)
        await this.flush()
      }
    }
    Injectable({ scope: Scope.TRANSIENT })(Flusher)
    decorate(Flusher, 'flush', Locked(fresh()))
    class Jobs {
      async pay() {
        events.push('paid')
      }
    }
    decorate(Jobs, 'pay', Locked(fresh()))
    Inject(Flusher)(Jobs.prototype, 'flusher')
    const app = await start([Jobs, Flusher], events)
    const queue = app.get(COPPICE).queue(name, { attempts: 1 })
    await Promise.all(Array.from({ length: 200 }, (_, i) => queue.enqueue(i)))
    queue.work(() => sleep(50).then(() => app.get(Jobs).pay()))
    await vi.waitUntil(() => events.length > 0, 50_000)
    await app.close()
    expect(events.slice(events.lastIndexOf('paid') + 1).sort()).toEqual(['flushed', ...POOLS].sort())
    expect(await db.queue(name).counts()).toMatchObject({ running: 0, dead: 0 })
  })

  test(`a cron run that is being claimed is executed before the pools close (Nest ${major})`, async () => {
    const [events, claiming] = [[], Promise.withResolvers()]
    class Jobs {
      async cron() {
        await sleep(20)
        events.push('method ended')
      }
    }
    decorate(Jobs, 'cron', CronOnce('* * * * * *', { name: fresh() }))
    const claims = db.kv.prefix('cron/')
    const put = claims.put.bind(claims)
    claims.put = (...args) => (claiming.resolve(), put(...args))
    const prefix = vi.spyOn(db.kv, 'prefix').mockReturnValue(claims)
    onTestFinished(() => prefix.mockRestore())
    const app = await start(Jobs, events, { url: db })
    await claiming.promise
    await app.close()
    expect(events).toEqual(['method ended', ...POOLS])
  })

  test(`a provider with a Db of its own needs no module (Nest ${major})`, async () => {
    class Jobs {
      async pay() {
        return 'paid'
      }
    }
    decorate(Jobs, 'pay', Locked(fresh()))
    class App {}
    Module({ providers: [Jobs, { provide: COPPICE, useValue: db }] })(App)
    const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
    expect(await app.get(Jobs).pay()).toBe('paid')
    await app.close()
  })
})
