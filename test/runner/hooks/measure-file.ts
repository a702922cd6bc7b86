// Records the CPU time of each test file, including its imports and the processes that it started.
import { afterAll, expect } from 'vitest'
import { cpuSeconds, recordCpuTime } from '../cpu-time.mjs'

const before = cpuSeconds()
// This hook is registered first, so it runs after those that stop the file's servers.
afterAll(() => recordCpuTime(expect.getState().testPath!, cpuSeconds() - before))
