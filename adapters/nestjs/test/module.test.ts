// Tests the module in real Nest applications. Nest publishes no suite for modules.
import 'reflect-metadata'
import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Inject, Injectable, Module, Scope, SetMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { COPPICE, CoppiceModule, CronOnce, heldLock, InjectCoppice, Locked } from '@coppice/nestjs'

const db = await connect()
afterAll(() => db.close())

function appOf(provider, imports = [CoppiceModule.forRoot({ url: db })]) {
  class App {}
  Module({ imports, providers: [provider].flat() })(App)
  return NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
}

describe('@coppice/nestjs', () => {
  test('the store is injected, and closed with the application that opened it', async () => {
    @Injectable()
    class Greetings {
      constructor(@InjectCoppice() readonly store: Db) {}
    }
    const lent = await appOf(Greetings)
    expect(lent.get(Greetings).store).toBe(db)
    await lent.close()
    await db.kv.put('still', 'open')

    const own = await appOf(Greetings, [CoppiceModule.forRootAsync({ useFactory: async () => ({ timeout: '5s' }) })])
    const store = own.get<Db>(COPPICE)
    await store.kv.put('own', 'open')
    await own.close()
    await expect(store.kv.get('own')).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test('a Locked method runs in one process at a time for each name, with a fenced store', async () => {
    let inside = 0
    let most = 0
    @Injectable()
    class Orders {
      @Locked((id: string) => `orders/${id}`, { ttl: '5s' })
      async pay(id: string) {
        most = Math.max(most, ++inside)
        await heldLock().kv.put(`orders/${id}/state`, 'paid')
        inside--
        return `${id} paid`
      }
    }
    const apps = await Promise.all([1, 2].map(() => appOf(Orders)))
    const calls = Array.from({ length: 6 }, (_, i) => apps[i % 2].get(Orders).pay('42'))
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['42 paid']))
    expect(most).toBe(1)
    expect(await db.kv.get('orders/42/state')).toBe('paid')
    expect(() => heldLock()).toThrow('outside of a @Locked method')
    await Promise.all(apps.map((app) => app.close()))
  })

  test('a Locked method runs if a test has mocked all that it injects, except for the store', async () => {
    class Orders {
      @Locked('mocked')
      async pay() {
        return 'paid'
      }
    }
    const tokens = Reflect.getMetadata('self:properties_metadata', Orders).map(({ type }) => type)
    for (const fake of [{}, { run: vi.fn() }]) {
      const providers = tokens.map((provide) => ({ provide, useValue: provide === COPPICE ? db : fake }))
      const app = await appOf([Orders, ...providers], [])
      expect(await app.get(Orders).pay()).toBe('paid')
      await app.close()
    }
  })

  test('Locked keeps the name of its method, and the metadata of the decorators below it', () => {
    class Orders {
      @Locked('orders')
      @SetMetadata('route', '/orders')
      async list() {}
    }
    expect(Reflect.getMetadata('route', Orders.prototype.list)).toBe('/orders')
    expect(Orders.prototype.list.name).toBe('list')
  })

  test.each(['its own connection', 'an open Db'])('a shutdown waits for running methods, with %s', async (kind) => {
    const [begun, ended] = [new Set<string>(), new Set<string>()]
    const work = async (name: string, store: Db) => {
      begun.add(name)
      await vi.waitFor(() => expect(begun.has('shutdown')).toBe(true), { timeout: 50_000 })
      await sleep(1_200)
      await store.withLock(`${kind}/inner`, (lock) => lock.kv.put(`${kind}/${name}`, 'done'))
      ended.add(name)
    }
    @Injectable()
    class Reports {
      constructor(@InjectCoppice() readonly store: Db) {}
      @Locked(kind)
      locked() {
        return work('locked', this.store)
      }
      @CronOnce('* * * * * *', { name: kind })
      cron() {
        return work('cron', this.store)
      }
    }
    const app = await appOf(Reports, [CoppiceModule.forRoot(kind === 'an open Db' ? { url: db } : {})])
    const locked = app.get(Reports).locked()
    await vi.waitFor(() => expect(begun.size).toBe(2), { timeout: 50_000 })
    begun.add('shutdown')
    await app.close()
    expect([...ended].sort()).toEqual(['cron', 'locked'])
    await locked
    await db.withLock(kind, ({ taken }) => expect(taken).toBe('free'))
  })

  test.each([
    ['request-scoped', Scope.REQUEST, Scope.DEFAULT],
    ['transient', Scope.TRANSIENT, Scope.DEFAULT],
    ['request-scoped by a dependency', Scope.DEFAULT, Scope.REQUEST],
  ])('CronOnce refuses a provider that is %s', async (_, own, ofDependency) => {
    @Injectable({ scope: ofDependency })
    class Tenant {}
    @Injectable({ scope: own })
    class Reports {
      constructor(@Inject(Tenant) readonly tenant: Tenant) {}
      @CronOnce('* * * * * *')
      write() {}
    }
    await expect(appOf([Tenant, Reports])).rejects.toThrow('@CronOnce cannot run a method of Reports')
  })

  test('an application closes under fake timers after a CronOnce job has run', { timeout: 15_000 }, async () => {
    const { promise: hasRun, resolve } = Promise.withResolvers<void>()
    class Reports {
      @CronOnce('* * * * *', { name: crypto.randomUUID() })
      send() {
        resolve()
      }
    }
    mock.timers.enable({ now: 0 })
    // The package's CommonJS build sees the fake timers, and this call shows them to the sources.
    syncBuiltinESMExports()
    onTestFinished(() => {
      mock.timers.reset()
      syncBuiltinESMExports()
    })
    const app = await appOf(Reports)
    mock.timers.tick(60_000)
    await hasRun
    await expect(app.close()).resolves.toBeUndefined()
  })

  test('CronOnce runs each tick once across three applications, and none after they close', async () => {
    const seconds: number[] = []
    @Injectable()
    class Reports {
      @CronOnce('* * * * * *', { name: 'nest-report' })
      write() {
        seconds.push(Math.floor(Date.now() / 1000))
      }
    }
    const apps = await Promise.all([1, 2, 3].map(() => appOf(Reports)))
    const began = Math.floor(Date.now() / 1000)
    await vi.waitFor(() => expect(seconds.length).toBeGreaterThan(2), { timeout: 50_000 })
    await Promise.all(apps.map((app) => app.close()))
    // Without coordination, the three applications would each have executed every run.
    expect(seconds.length).toBeLessThanOrEqual(Math.floor(Date.now() / 1000) - began + 2)
  })
})
