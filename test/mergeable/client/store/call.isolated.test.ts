// The timeout and the signal of a call cover all of its phases. The clock is simulated.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type CallOptions, type CopyPorts, counter, type MergeStore, Workspace } from '@coppice/mergeable'
import { CoppiceError } from '@coppice/protocol'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Device } from '../../support/device.ts'
import { FakeStore } from '../../support/fake-store.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }))
afterEach(() => void vi.useRealTimers())

type Phase = 'connect' | 'request' | 'write' | 'read' | 'onConflict'

/** A workspace with one unsent increment, in which any phase can be made to hang until `release` is called. */
async function stallable() {
  const store = new FakeStore()
  const device = new Device(store)
  const stalls = new Map<Phase, Promise<void>>()
  const timeouts: CallOptions['timeout'][] = []
  let release = (): void => undefined
  const stall = (phase: Phase) =>
    stalls.set(phase, new Promise((resolve) => (release = () => (stalls.delete(phase), resolve()))))
  const request = async ({ timeout }: CallOptions = {}) => (timeouts.push(timeout), await stalls.get('request'))
  const kv: MergeStore['kv'] = {
    merge: async (edits, options) => (await request(options), store.kv.merge(edits, options)),
    getMergeable: async (key, options) => (await request(options), store.kv.getMergeable(key, options)),
    bytes: store.kv.bytes,
  }
  const { storage, ...rest } = device.ports()
  const ports: CopyPorts = {
    ...rest,
    storage: {
      ...storage,
      read: async (name) => (await stalls.get('read'), storage.read(name)),
      write: async (records) => (await stalls.get('write'), storage.write(records)),
    },
    monotonicMs: () => Date.now(),
    after(delayMs, run) {
      const timer = setTimeout(run, delayMs)
      return () => clearTimeout(timer)
    },
  }
  const earlier = await device.open()
  ;(await earlier.open('unopened', counter())).edit((n) => n.add(1))
  await earlier.close()
  const close = vi.fn(async () => undefined)
  const workspace = await Workspace.open(async () => (await stalls.get('connect'), { kv, close }), ports, {
    onConflict: async (_, t) => (await stalls.get('onConflict'), t.edit(copy, (n) => n.add(100))),
  })
  const copy = await workspace.open('n', counter())
  copy.edit((n) => n.add(1))
  return { store, workspace, copy, timeouts, close, stall, release: () => release() }
}

describe.each(['TIMEOUT', 'ABORTED'] as const)('a call that ends with %s', (code) => {
  async function expectToEnd(call: (options: CallOptions) => Promise<unknown>, phase: string) {
    const controller = new AbortController()
    const settled = vi.fn()
    call(code === 'TIMEOUT' ? { timeout: 500 } : { signal: controller.signal }).then(settled, settled)
    await nextTurn()
    await vi.advanceTimersByTimeAsync(499)
    expect(settled).not.toHaveBeenCalled()
    controller.abort()
    await vi.advanceTimersByTimeAsync(1)
    const error: unknown = settled.mock.calls[0]?.[0]
    expect(error).toBeInstanceOf(CoppiceError)
    expect(error).toMatchObject({ code, message: expect.stringContaining(phase) })
    expect(vi.getTimerCount()).toBe(0)
  }

  test.each([
    ['connect', 'connecting'],
    ['write', 'saving'],
    ['read', 'loading'],
  ] as const)('during a %s loses no edit and repeats none', async (phase, message) => {
    const { store, workspace, stall, release } = await stallable()
    stall(phase)
    await expectToEnd((options) => workspace.sync(undefined, options), message)
    release()
    await workspace.sync()
    expect([store.view('n'), store.view('unopened')]).toEqual([1, 1])
  })

  test('behind another call never runs, and later calls still wait for their turn', async () => {
    const { store, workspace, copy, timeouts, stall, release } = await stallable()
    stall('request')
    const first = copy.sync()
    await expectToEnd((options) => copy.sync(options), 'earlier calls')
    await expectToEnd((options) => copy.pull(options), 'earlier calls')
    await expectToEnd((options) => copy.settle('lost', options), 'earlier calls')
    await expectToEnd((options) => workspace.sync([copy], options), 'earlier calls')
    const last = copy.sync()
    await nextTurn()
    expect(timeouts).toHaveLength(1)
    release()
    expect([await first, await last, store.view('n'), timeouts.length]).toEqual([{ merged: 1 }, { merged: 1 }, 1, 2])
  })

  test('during onConflict leaves the compensation to the next sync', async () => {
    const { store, workspace, copy, stall, release } = await stallable()
    await copy.sync()
    await workspace.txn((t) => (t.read(copy), t.edit(copy, (n) => n.add(10))))
    await store.kv.merge([{ key: 'n', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }])
    stall('onConflict')
    await expectToEnd((options) => copy.sync(options), 'onConflict')
    release()
    await nextTurn()
    expect([copy.view, await copy.sync()]).toEqual([11, { merged: 102 }])
  })

  test('while connecting does not hold up close, and the late connection is closed', async () => {
    const { workspace, copy, close, stall, release } = await stallable()
    stall('connect')
    await expectToEnd((options) => copy.pull(options), 'connecting')
    await workspace.close()
    release()
    await nextTurn()
    expect(close).toHaveBeenCalledOnce()
  })
})

test.each([1_000, '1s'])('the requests of one sync share its timeout of %j', async (timeout) => {
  const { workspace, timeouts, stall, release } = await stallable()
  stall('request')
  const syncing = workspace.sync(undefined, { timeout: timeout as number })
  await nextTurn()
  await vi.advanceTimersByTimeAsync(600)
  release()
  await syncing
  expect([timeouts, vi.getTimerCount()]).toEqual([[1_000, 400], 0])
})

test('a call with an aborted signal or an invalid option sends nothing', async () => {
  const { copy, timeouts } = await stallable()
  await expect(copy.sync({ signal: AbortSignal.abort('why') })).rejects.toMatchObject({
    name: 'AbortError',
    cause: 'why',
  })
  for (const options of [
    { timeout: 0 },
    { timeout: Number.NaN },
    { timeout: 'soon' },
    { signal: new AbortController() },
  ])
    await expect(copy.sync(options as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect([timeouts, copy.undo()]).toEqual([[], true])
})

test('a workspace explains where the options of its sync belong', async () => {
  const { workspace, copy } = await stallable()
  for (const first of [{ timeout: 500 }, copy, null])
    expect(() => workspace.sync(first as never)).toThrow(/must be an array of copies.*sync\(undefined, options\)/)
})
