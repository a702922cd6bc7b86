// Keeps user code deterministic. While it runs, the time and random numbers come from the log, timers and the network
// throw a ForbiddenError, and dates and locales behave the same on every host.
import { promiseHooks } from 'node:v8'
import { LEGACY } from '../core/replay/legacy-messages.ts'
import type { Guard, GuardScope } from '../core/ports.ts'
import { uuidOf } from '../core/sources.ts'
import { guardClocks } from './clocks.ts'
import { cloneState } from './clone.ts'
import { patchCollections } from './collections.ts'
import { forbidden, running, sourced, TIME } from './forbidden.ts'
import { fixedDate, fixedIntl, patchPrototypes } from './locale.ts'
import { enterCallerZone, inTimeZone, leaveCallerZone } from './time-zones.ts'

const RANDOM = 'use context.random() or context.id()'
const LATER = 'use context.after(), or context.emit() for work outside the machine'
const EXIT = 'throw an error instead'

/** Errors that user code has constructed, as opposed to those that the engine throws. */
const constructed = new WeakSet<object>()

function recording<T extends ErrorConstructor>(native: T): T {
  const record = (args: unknown[], as: object): object => {
    const error = Reflect.construct(native, args, as as T) as object
    constructed.add(error)
    return error
  }
  const proxy: T = new Proxy(native, {
    construct: (_, args, as) => record(args, as === proxy ? native : as),
    apply: (_, __, args) => record(args, native),
  })
  return proxy
}

const ENGINE_ERRORS: ReadonlySet<unknown> = new Set(
  [TypeError, RangeError, SyntaxError, ReferenceError, URIError].map(({ prototype }) => prototype),
)

const nativeNextTick = process.nextTick

/**
 * The `process.nextTick` of user code. It stays available because the console needs it. Errors in the callback are
 * caught, because they would otherwise end the process of every replica.
 */
function containedNextTick(callback: (...args: unknown[]) => void, ...args: unknown[]): void {
  const { name } = running.scope!
  nativeNextTick(() => {
    try {
      callback(...args)
    } catch (error) {
      process.emitWarning(`a process.nextTick callback of ${name} failed: ${String(error)}`)
    }
  })
}

const RESTRICTED = {
  now: sourced('Date.now', TIME, ({ now }) => now),
  performanceNow: forbidden('performance.now', TIME),
  hrtime: Object.assign(forbidden('process.hrtime', TIME), { bigint: forbidden('process.hrtime', TIME) }),
  random: sourced('Math.random', RANDOM, (sources) => sources.random()),
  randomUUID: sourced('crypto.randomUUID', RANDOM, uuidOf),
  getRandomValues: forbidden('crypto.getRandomValues', RANDOM),
  setTimeout: forbidden('setTimeout', LATER, LEGACY.later),
  setInterval: forbidden('setInterval', LATER, LEGACY.later),
  setImmediate: forbidden('setImmediate', LATER, LEGACY.later),
  queueMicrotask: forbidden('queueMicrotask', LATER, LEGACY.later),
  fetch: forbidden('fetch', LATER, LEGACY.later),
  exit: forbidden('process.exit', EXIT),
  abort: forbidden('process.abort', EXIT),
  nextTick: containedNextTick,
  TypeError: recording(TypeError),
  RangeError: recording(RangeError),
  SyntaxError: recording(SyntaxError),
} as unknown as Globals

type Globals = ReturnType<typeof readGlobals>

// The globals are listed one by one, because a loop over their names would take ten times as long.
function readGlobals() {
  return {
    now: Date.now,
    performanceNow: performance.now,
    hrtime: process.hrtime,
    random: Math.random,
    randomUUID: crypto.randomUUID,
    getRandomValues: crypto.getRandomValues,
    setTimeout: globalThis.setTimeout,
    setInterval: globalThis.setInterval,
    setImmediate: globalThis.setImmediate,
    queueMicrotask: globalThis.queueMicrotask,
    fetch: globalThis.fetch,
    exit: process.exit,
    abort: process.abort,
    nextTick: process.nextTick,
    TypeError: globalThis.TypeError,
    RangeError: globalThis.RangeError,
    SyntaxError: globalThis.SyntaxError,
  }
}

function writeGlobals(globals: Globals): void {
  Date.now = globals.now
  performance.now = globals.performanceNow
  process.hrtime = globals.hrtime
  Math.random = globals.random
  crypto.randomUUID = globals.randomUUID
  crypto.getRandomValues = globals.getRandomValues
  globalThis.setTimeout = globals.setTimeout
  globalThis.setInterval = globals.setInterval
  globalThis.setImmediate = globals.setImmediate
  globalThis.queueMicrotask = globals.queueMicrotask
  globalThis.fetch = globals.fetch
  process.exit = globals.exit
  process.abort = globals.abort
  process.nextTick = globals.nextTick
  globalThis.TypeError = globals.TypeError
  globalThis.RangeError = globals.RangeError
  globalThis.SyntaxError = globals.SyntaxError
}

let guardsCaptured = false

/**
 * Guards `Math.random`, `Date.now` and `Date.parse` even if a library has saved them in a variable, as lodash does.
 * It affects only modules that are loaded afterwards, so a server calls it before it loads a machine.
 */
export function guardCapturedFunctions(): void {
  if (guardsCaptured) return
  guardsCaptured = true
  patchCollections()
  guardClocks()
  const { random, now } = readGlobals()
  Math.random = () => (running.scope?.rules.hasStrictGuard === true ? RESTRICTED.random() : random())
  Date.now = () => (running.scope?.rules.hasStrictGuard === true ? RESTRICTED.now() : now())
  const { parse } = Date
  Date.parse = (text) => {
    enterCallerZone()
    return parse(text)
  }
}

const promises: Promise<unknown>[] = []

function onPromise(promise: Promise<unknown>): void {
  running.scope!.hasCreatedPromise = true
  promises.push(promise)
}

/** The globals stay as the outer scope has set them. */
function runNested<T>(scope: GuardScope, task: () => T): T {
  const outer = running.scope
  running.scope = scope
  try {
    return task()
  } finally {
    // A schema that a watchdog interrupts has skipped this.
    leaveCallerZone()
    running.scope = outer
  }
}

function run<T>(scope: GuardScope, task: () => T): T {
  if (running.scope !== undefined) return runNested(scope, task)
  patchPrototypes()
  patchCollections()
  guardClocks()
  const { Date: hostDate, Intl: hostIntl, structuredClone: hostClone } = globalThis
  const host = readGlobals()
  const { constructor: hostConstructor } = hostDate.prototype
  let stopWatchingPromises: ReturnType<typeof promiseHooks.onInit> | undefined
  running.scope = scope
  try {
    // Writing a global can fail in a Jest sandbox that has ended. The clocks, which later sandboxes share, must work again.
    writeGlobals(RESTRICTED)
    globalThis.Date = fixedDate(hostDate)
    if (scope.rules.hasStrictGuard) {
      globalThis.Intl = fixedIntl
      globalThis.structuredClone = cloneState
    }
    // Libraries such as date-fns create dates with `new date.constructor(text)`.
    if (scope.runsTasks === true && scope.rules.hasWallClock) hostDate.prototype.constructor = globalThis.Date
    stopWatchingPromises = promiseHooks.onInit(onPromise)
    return task()
  } finally {
    stopWatchingPromises?.()
    running.scope = undefined
    leaveCallerZone()
    hostDate.prototype.constructor = hostConstructor
    writeGlobals(host)
    globalThis.Date = hostDate
    globalThis.Intl = hostIntl
    globalThis.structuredClone = hostClone
    // Ignore rejections of the promises that user code created. Creating one has already failed the call, and an
    // unhandled rejection would end the process.
    while (promises.length > 0) void Promise.prototype.then.call(promises.pop(), undefined, () => undefined)
  }
}

function isEngineError(error: unknown): boolean {
  try {
    return ENGINE_ERRORS.has(Object.getPrototypeOf(error)) && !constructed.has(error as object)
  } catch {
    // The thrown value is null, undefined or a revoked proxy.
    return false
  }
}

export const guard: Guard = Object.assign(run, { isEngineError, inTimeZone })
