// Fixes the time zone to UTC and the default locale to en-US while user code runs, whatever the host's settings are.
// The prototype methods are wrapped once per process, because swapping dozens of them for every command would be slow.
// Outside user code, the wrappers call the original methods. So do those of dates in a caller's zone (time-zones.ts).
import { stateError } from '../core/data/data.ts'
import { forbidden, running, sourced, TIME } from './forbidden.ts'
import { enterCallerZone } from './time-zones.ts'

type Method = (this: never, ...args: unknown[]) => unknown

const LOCALE = 'en-US'
/**
 * The longest array that user code may fill. V8 cannot interrupt `Array.prototype.fill`, and ends the process if the
 * array does not fit into the heap.
 */
const MAX_FILLED_LENGTH = 2 ** 25

const NativeDate = Date
const nativeParse = Date.parse
const NativeIntl = Intl

const isFixed = (): boolean => running.scope?.rules.hasStrictGuard === true

/** Replaces a method by `fixed` while user code runs. */
function wrap<Self>(
  prototype: Self,
  name: string,
  fixed: (self: Self, args: unknown[], native: Method) => unknown,
): void {
  const native = (prototype as Record<string, Method>)[name]!
  const { [name]: wrapper } = {
    [name](this: never, ...args: unknown[]): unknown {
      return isFixed() ? fixed(this, args, native) : native.apply(this, args)
    },
  }
  Object.defineProperty(prototype, name, { value: Object.defineProperty(wrapper, 'length', { value: native.length }) })
}

const localesOr = (locales: unknown): unknown[] => [...NativeIntl.getCanonicalLocales(locales as string), LOCALE]

const inUtc = (options: unknown): object =>
  Object.create(options ?? null, {
    timeZone: { value: (options as Intl.DateTimeFormatOptions | undefined)?.timeZone ?? 'UTC' },
  }) as object

let isPatched = false

export function patchPrototypes(): void {
  if (isPatched) return
  isPatched = true
  patchDates(NativeDate.prototype)
  const withLocale = (self: unknown, [locales, ...rest]: unknown[], native: Method): unknown =>
    native.call(self as never, localesOr(locales), ...rest)
  for (const prototype of [Number.prototype, BigInt.prototype]) wrap(prototype, 'toLocaleString', withLocale)
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase']) wrap(String.prototype, name, withLocale)
  wrap(String.prototype, 'localeCompare', (self, [other, locales, options], native) =>
    native.call(self as never, other, locales === undefined ? LOCALE : localesOr(locales), options),
  )
  patchDateTimeFormat(NativeIntl.DateTimeFormat.prototype)
  patchTemporal()
  wrap(Array.prototype, 'fill', (self, args, native) => {
    if (self.length <= MAX_FILLED_LENGTH) return native.apply(self as never, args)
    const message = `${running.scope!.name} would fill an array of ${self.length} elements and was aborted`
    throw (running.scope!.forbidden ??= Object.assign(stateError('MEMORY_LIMIT', message), { name: 'LimitError' }))
  })
}

function patchDates(prototype: Date): void {
  const call = (date: Date, name: string, args: unknown[]): unknown =>
    (prototype as unknown as Record<string, Method>)[name]!.apply(date as never, args)
  const wrapLocal = (name: string, fixed: (date: Date, args: unknown[]) => unknown): void =>
    wrap(prototype, name, (date, args, native) =>
      enterCallerZone() ? native.apply(date as never, args) : fixed(date, args),
    )
  for (const utc of Object.getOwnPropertyNames(prototype).filter((name) => /^[gs]etUTC/.test(name)))
    wrapLocal(utc.replace('UTC', ''), (date, args) => call(date, utc, args))
  wrapLocal('getYear', (date) => date.getUTCFullYear() - 1900)
  wrap(prototype, 'setYear', forbidden('Date.prototype.setYear', 'use setFullYear()'))
  wrapLocal('getTimezoneOffset', (date) => (Number.isNaN(date.getTime()) ? NaN : 0))
  const format = (parts: (day: string, time: string) => string) => (date: Date) => {
    if (Number.isNaN(date.getTime())) return 'Invalid Date'
    const [weekday, day, month, year, time] = date.toUTCString().replace(',', '').split(' ')
    return parts(`${weekday} ${month} ${day} ${year}`, `${time} GMT+0000 (Coordinated Universal Time)`)
  }
  wrapLocal(
    'toString',
    format((day, time) => `${day} ${time}`),
  )
  wrapLocal(
    'toDateString',
    format((day) => day),
  )
  wrapLocal(
    'toTimeString',
    format((_, time) => time),
  )
  for (const name of ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'])
    wrap(prototype, name, (date, [locales, options], native) =>
      native.call(date as never, localesOr(locales), enterCallerZone() ? options : inUtc(options)),
    )
}

function patchTemporal(): void {
  // Node can be built without Temporal.
  const { Temporal = {} } = globalThis as { Temporal?: Record<string, { readonly prototype?: object }> }
  for (const name of Object.getOwnPropertyNames(Temporal)) {
    const { prototype } = Temporal[name]!
    if (prototype === undefined || !Object.hasOwn(prototype, 'toLocaleString')) continue
    // A ZonedDateTime has its own zone, and refuses the option.
    const takesZone = name !== 'ZonedDateTime'
    wrap(prototype, 'toLocaleString', (self, args, native) => {
      // Entries of older log formats ran with the host's settings, and must replay in the same way.
      if (running.scope!.rules.records !== 'outcomes') return native.apply(self as never, args)
      const [locales, options] = args
      return native.call(self as never, localesOr(locales), takesZone && !enterCallerZone() ? inUtc(options) : options)
    })
  }
}

/** The arguments of the formats that user code has created without a time zone. Libraries keep them for later commands. */
const zonelessFormats = new WeakMap<object, ConstructorParameters<typeof Intl.DateTimeFormat>>()

function inCurrentZone(format: Intl.DateTimeFormat): Intl.DateTimeFormat {
  const args = zonelessFormats.get(format)
  return args !== undefined && enterCallerZone() ? new NativeIntl.DateTimeFormat(...args) : format
}

/** Without an argument, a DateTimeFormat formats the current time. */
function patchDateTimeFormat(prototype: Intl.DateTimeFormat): void {
  const readsClock = sourced('Intl.DateTimeFormat without a date', TIME, ({ now }) => now)
  wrap(prototype, 'formatToParts', (self, args, native) =>
    native.call(inCurrentZone(self) as never, args[0] === undefined ? readsClock() : args[0]),
  )
  const { get } = Object.getOwnPropertyDescriptor(prototype, 'format')!
  Object.defineProperty(prototype, 'format', {
    get(this: Intl.DateTimeFormat) {
      const format = get!.call(inCurrentZone(this)) as (date: unknown) => string
      return isFixed() ? (date: unknown) => format(date === undefined ? readsClock() : date) : format
    },
  })
}

/** The `Intl` of user code: its constructors default to the fixed locale and time zone. */
export const fixedIntl = Object.create(NativeIntl) as typeof Intl
for (const name of Object.getOwnPropertyNames(NativeIntl)) {
  const native = (NativeIntl as unknown as Record<string, NewableFunction>)[name]!
  if (!('supportedLocalesOf' in native)) continue
  const create = ([locales, options]: unknown[], as: object = native): object => {
    const created = Reflect.construct(
      native,
      [localesOr(locales), name === 'DateTimeFormat' ? inUtc(options) : options],
      as as NewableFunction,
    ) as object
    const given = options as Intl.DateTimeFormatOptions | undefined
    if (name === 'DateTimeFormat' && given?.timeZone === undefined)
      zonelessFormats.set(created, [localesOr(locales) as string[], given])
    return created
  }
  const value = new Proxy(native, {
    construct: (_, args, as) => create(args, as),
    apply: (_, __, args) => create(args),
  })
  Object.defineProperty(fixedIntl, name, { value })
}

const ISO_DATE = /^[+-]?\d{4,6}(-\d\d){0,2}$/
const ISO_LOCAL_TIME = /^[+-]?\d{4,6}(-\d\d){0,2}T[\d:.]+$/i
const TIME_ZONE = /\dZ\b|\b(Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])|:\d\d(\.\d+)?\s*([AP]M\s*)?[+-]\d/i

/** Reads a string without a time zone as UTC. */
function parseInUtc(text: string): number {
  if (ISO_DATE.test(text) || TIME_ZONE.test(text.replace(/\(.*?\)/g, '')) || enterCallerZone()) return nativeParse(text)
  return nativeParse(ISO_LOCAL_TIME.test(text) ? `${text}Z` : `${text} UTC`)
}

let known: { readonly host: DateConstructor; readonly fixed: DateConstructor } | undefined

/** Returns the `Date` of user code, which reads the log's clock and takes its arguments as UTC. */
export function fixedDate(host: DateConstructor): DateConstructor {
  if (known?.host === host) return known.fixed
  const readsClock = sourced('new Date()', TIME, ({ now }) => now)
  const parse = (text: unknown): number => parseInUtc(String(text))
  const inUtcTime = (args: unknown[]): unknown[] => {
    if (args.length > 1) return enterCallerZone() ? args : [NativeDate.UTC(...(args as [number, number]))]
    return typeof args[0] === 'string' ? [parse(args[0])] : args
  }
  const fixed: DateConstructor = new Proxy(host, {
    construct: (_, args, as) =>
      Reflect.construct(
        host,
        args.length === 0 ? [readsClock()] : isFixed() ? inUtcTime(args) : args,
        as === fixed ? host : as,
      ),
    apply: () => new host(readsClock()).toString(),
    get: (_, name) => (name === 'parse' && isFixed() ? parse : Reflect.get(host, name)),
  })
  known = { host, fixed }
  return fixed
}
