// How far a server lets its heap grow, with real collections and a clock that the test controls.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { runInNewContext } from 'node:vm'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { cpuLoad } from '../../../packages/runtime/src/process/cpu-load.ts'
import { tuneCollector } from '../../../packages/runtime/src/process/gc-tuning.ts'

const state = vi.hoisted(() => ({ now: 0, clockReads: 0, waitedNs: 0, flags: [] as string[] }))
vi.mock('../../../packages/runtime/src/process/time/timers.ts', () => ({
  monotonicMs: () => {
    state.clockReads++
    return state.now
  },
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}))
vi.mock('node:fs', () => ({ readFileSync: () => `0 ${state.waitedNs} 0` }))
vi.mock('node:v8', async (original) => {
  const v8 = await original<{ setFlagsFromString(flag: string): void }>()
  v8.setFlagsFromString('--expose-gc')
  return { setFlagsFromString: (flag: string) => state.flags.push(flag) }
})

const SMALL = ['--heap-growing-percent=50', '--semi-space-growth-factor=1']
const LARGE = ['--heap-growing-percent=300', '--semi-space-growth-factor=2']

function advance(ms: number): void {
  state.now += ms
  vi.advanceTimersByTime(ms)
}

/** Runs a full collection after each interval, and returns the flags that apply afterwards. */
async function collectAfter(...intervalsMs: number[]): Promise<string[]> {
  for (const ms of intervalsMs) {
    advance(ms)
    state.clockReads = 0
    runInNewContext('gc()')
    while (state.clockReads === 0) await nextTurn()
  }
  return state.flags.slice(-2)
}

/** Lets 10 ms of work wait this long for a CPU in each second, and returns the flags that apply afterwards. */
function waitForCpu(...waitsMs: number[]): string[] {
  for (const ms of [0, ...waitsMs]) {
    advance(1_000)
    state.waitedNs += ms * 1e6
    cpuLoad()
  }
  return state.flags.slice(-2)
}

/** Accepts connections at this interval, and returns the flags that apply afterwards. */
async function accept(count: number, intervalMs: number): Promise<string[]> {
  const server = createServer((socket) => socket.end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  for (let i = 0; i < count; i++) {
    advance(intervalMs)
    await once(connect((server.address() as AddressInfo).port, '127.0.0.1').resume(), 'close')
  }
  await once(server.close(), 'close')
  return state.flags.slice(-2)
}

test('the heap stays small unless collections or connections are frequent, the CPU is scarce, or a worker has started', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  tuneCollector()
  expect(state.flags).toEqual(SMALL)
  expect(await collectAfter(10_000, 10_000, 10_000, 10_000)).toEqual(SMALL)
  expect(await collectAfter(1_000, 1_000, 1_000)).toEqual(LARGE)
  expect(await collectAfter(30_000)).toEqual(LARGE)
  expect(await collectAfter(40_000)).toEqual(SMALL)
  expect(waitForCpu(79, 79, 79, 500, 0, 0, 0, 0, 0)).toEqual(SMALL)
  expect(waitForCpu(80, 80, 80)).toEqual(LARGE)
  expect(await collectAfter(70_000)).toEqual(SMALL)
  expect(await accept(500, 1_000)).toEqual(SMALL)
  expect(await accept(500, 1)).toEqual(LARGE)
  advance(70_000)
  expect(state.flags.slice(-2)).toEqual(SMALL)
  expect(await accept(500, 1)).toEqual(LARGE)
  await once(new Worker('', { eval: true }), 'exit')
  waitForCpu(80, 80, 80)
  advance(70_000)
  expect(state.flags.slice(-2)).toEqual(LARGE)
})
