// The life that all kinds of servers share: it ends once, in order, and says how.
import type * as Fs from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { createLogger, ServerLife, type LivingServer } from '@coppice/runtime/server'

// As a directory of NFS answers.
vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof Fs>()
  return { ...fs, statfs: async () => ({ type: 0x6969 }) }
})

function server(over: Partial<LivingServer> = {}): { logged: string[]; life: ServerLife } {
  const logged: string[] = []
  const say = (what: string) => async (): Promise<void> => void logged.push(what)
  const living: LivingServer = {
    logger: createLogger({ id: 'r1', role: 'replica', write: (line) => void logged.push(JSON.parse(line).msg ?? '') }),
    dataDir: undefined,
    store: { close: say('store closed'), abandon: say('store abandoned') },
    start: async () => 'here:1',
    leave: () => true,
    suspend: () => undefined,
    resume: () => undefined,
    quieten: say('quiet'),
    ...over,
  }
  return { logged, life: new ServerLife(living) }
}

test('stopping a server closes its parts once and in order', async () => {
  const { logged, life } = server()
  const hosted = await life.begin()
  expect(hosted.address).toBe('here:1')
  await Promise.all([hosted.stop(), hosted.stop()])
  expect(logged.filter((s) => s !== '')).toEqual(['quiet', 'store closed'])
  expect(await hosted.stopped).toEqual({ exitCode: 0, reason: 'stopped' })
})

test('a halt is reported at once although the store never closes', async () => {
  const { life } = server({ store: { close: () => new Promise(() => undefined), abandon: async () => undefined } })
  const hosted = await life.begin()
  life.halt('the disk is gone')
  expect(await hosted.stopped).toEqual({ exitCode: 1, reason: 'the disk is gone' })
})

test('a crash abandons the store', async () => {
  const { logged, life } = server()
  const hosted = await life.begin()
  await hosted.crash()
  expect(logged).toEqual(['quiet', 'store abandoned'])
  expect(await hosted.stopped).toEqual({ exitCode: 1, reason: 'crashed' })
})

test('a failed start closes what it has opened', async () => {
  const { logged, life } = server({ start: () => Promise.reject(new Error('port taken')) })
  await expect(life.begin()).rejects.toThrow('port taken')
  expect(logged).toEqual(['quiet', 'store closed'])
})

test('leaving waits for the core only if there is one', async () => {
  const without = await server({ leave: () => false }).life.begin()
  await without.leave(1e9)
  const { life } = server()
  const hosted = await life.begin()
  const leaving = hosted.leave(1e9)
  expect(life.leaving).toBe(true)
  life.left()
  await leaving
})

test.runIf(process.platform === 'linux')('a server on a remote disk warns and serves', async () => {
  const { logged, life } = server({ dataDir: '/mnt/volume' })
  await life.begin()
  await vi.waitFor(() => expect(logged[0]).toMatch(/^data directory \/mnt\/volume is on a remote file system \(NFS\)/))
})

test('a store is closed once although closing the links halts the server', async () => {
  const store = { close: vi.fn() }
  const quieten = vi.fn().mockImplementationOnce(() => life.halt('another process runs this store'))
  const life: ServerLife = new ServerLife({ logger: { event: vi.fn(), error: vi.fn() }, store, quieten } as never)
  await life.stop()
  expect(store.close).toHaveBeenCalledOnce()
})
