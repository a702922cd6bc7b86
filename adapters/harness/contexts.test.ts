// The callbacks that an adapter calls itself run in the async context of the call that has supplied them, although all
// tenants share one connection.
import { AsyncLocalStorage } from 'node:async_hooks'
import { startEmbedded } from '@coppice/embedded'
import { CoppiceStore } from '@coppice/express-session'
import coppiceDriver from '@coppice/unstorage'
import type { SessionData } from 'express-session'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'

const context = new AsyncLocalStorage<string>()
const TENANTS = ['ada', 'bob', 'cy']
const SESSION = { cookie: {} } as SessionData

const cluster = await startEmbedded({ replicas: 1 })
const db = await context.run('stranger', () => cluster.connect())
const sessions = new CoppiceStore(db)
const storage = coppiceDriver({ url: db })
afterAll(() => cluster.close())

const ROWS: Record<string, (callback: () => void) => unknown> = {
  'express-session: set': (callback) => sessions.set('id', SESSION, callback),
  'express-session: get': (callback) => sessions.get('id', callback),
  'express-session: touch': (callback) => sessions.touch('id', SESSION, callback),
  'express-session: all': (callback) => sessions.all(callback),
  'express-session: length': (callback) => sessions.length(callback),
  'express-session: destroy': (callback) => sessions.destroy('id', callback),
  'express-session: clear': (callback) => sessions.clear(callback),
  async 'unstorage: watch'(callback) {
    onTestFinished(await storage.watch!(callback))
    await context.run('stranger', () => storage.setItem!('key', 'value', {}))
  },
}

describe('async contexts', () => {
  test.each(Object.entries(ROWS))('%s calls back in the context of its caller', async (_, row) => {
    const contextOfCallback = async (): Promise<string | undefined> => {
      const { promise, resolve } = Promise.withResolvers<string | undefined>()
      await row(() => resolve(context.getStore()))
      return promise
    }
    expect(await Promise.all(TENANTS.map((name) => context.run(name, contextOfCallback)))).toEqual(TENANTS)
  })
})
