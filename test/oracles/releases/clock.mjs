// Replaces the clocks, timers and randomness of this process. Coppice captures them when it is loaded, so import this
// module first. Time jumps to the next timer whenever no work is pending, and the host's load has no effect on a run.
import crypto from 'node:crypto'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import timers from 'node:timers'
import { seeded } from '../../kit/random.mjs'

/** The time that a turn of the event loop takes, so that a busy loop cannot stop the clock. */
const TURN_MS = 1 / 256
const WALL_ORIGIN_MS = Date.UTC(2030, 0, 1)
const BOOT_ORIGIN_MS = 1_000_010

const realImmediate = timers.setImmediate
let nowMs = 0
let random = seeded(0)
let pendingImmediates = 0
/** The timers that are set, with the earliest last. */
const queue = []

class Timer {
  constructor(run, delayMs, repeats) {
    this.run = run
    this.delayMs = delayMs >= 1 ? Math.trunc(delayMs) : 1
    this.repeats = repeats
    this.arm()
  }

  arm() {
    this.dueMs = Math.floor(nowMs) + this.delayMs
    let index = queue.length
    while (index > 0 && queue[index - 1].dueMs <= this.dueMs) index--
    queue.splice(index, 0, this)
  }

  fire = () => {
    if (this.isCleared) return
    if (this.repeats) this.arm()
    this.run()
  }

  ref = () => this
  unref = () => this
}

function clear(timer) {
  if (!(timer instanceof Timer)) return
  timer.isCleared = true
  const index = queue.lastIndexOf(timer)
  if (index >= 0) queue.splice(index, 1)
}

function setImmediate(run, ...args) {
  pendingImmediates++
  return realImmediate(() => {
    pendingImmediates--
    run(...args)
  })
}

const replacements = {
  setTimeout: (run, ms, ...args) => new Timer(() => run(...args), ms, false),
  setInterval: (run, ms, ...args) => new Timer(() => run(...args), ms, true),
  clearTimeout: clear,
  clearInterval: clear,
  setImmediate,
}
Object.assign(timers, replacements)
Object.assign(globalThis, replacements)

const nanoseconds = () => BigInt(Math.round((BOOT_ORIGIN_MS + nowMs) * 1e6))
performance.now = () => nowMs
Date.now = () => WALL_ORIGIN_MS + Math.floor(nowMs)
os.uptime = () => (BOOT_ORIGIN_MS + nowMs) / 1_000
process.hrtime.bigint = nanoseconds
process.cpuUsage = () => ({ user: 0, system: 0 })
const { readFileSync } = fs
fs.readFileSync = (path, options) => (path === '/proc/self/schedstat' ? '0 0 0' : readFileSync(path, options))

Math.random = () => random()
crypto.randomInt = (end) => Math.floor(random() * end)
crypto.randomBytes = (length) => Buffer.from(Array.from({ length }, () => Math.floor(random() * 256)))
syncBuiltinESMExports()

export const now = () => nowMs
export const sleep = (ms) => new Promise((resolve) => new Timer(resolve, ms, false))
export const sleepUntil = (ms) => sleep(ms - Math.floor(nowMs))

/** Runs `work` with the given random seed. Time passes only during this call, for at most `limitMs`. */
export async function onVirtualClock(seed, limitMs, work) {
  const endMs = nowMs + limitMs
  let isRunning = true
  random = seeded(seed)
  const late = new Promise((_, reject) => {
    const turn = () => {
      if (!isRunning) return
      nowMs = pendingImmediates > 0 ? nowMs + TURN_MS : Math.max(nowMs, queue.at(-1)?.dueMs ?? endMs)
      if (nowMs >= endMs) return reject(new Error(`the run has not ended after ${limitMs} ms of virtual time`))
      // Each timer gets a callback of its own, so that promises settle between timers, as they do in Node.
      while (queue.length > 0 && queue.at(-1).dueMs <= nowMs) setImmediate(queue.pop().fire)
      realImmediate(turn)
    }
    realImmediate(turn)
  })
  try {
    return await Promise.race([work(), late])
  } finally {
    isRunning = false
  }
}
