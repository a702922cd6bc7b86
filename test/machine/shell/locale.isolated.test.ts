// Every method of this Node that depends on the locale gives a command the same result on every host.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

/** Prints the result of each such method outside and inside a command. It fails for a class without a sample. */
const PROGRAM = `
  import { startEmbedded } from '@coppice/embedded'
  import { command, defineMachine } from '@coppice/machine'
  const instant = Temporal.Instant.from('2027-01-09T20:00:00Z')
  const zoned = instant.toZonedDateTimeISO('Europe/Paris')
  const day = zoned.toPlainDate().withCalendar('gregory')
  const date = new Date(instant.epochMilliseconds)
  const samples = [
    ...[{}, 'Iiä', 1234.5, 12345n, date, [date, instant, 1234.5], Float64Array.of(1234.5), Buffer.from('text')],
    ...[instant, zoned, zoned.toPlainDateTime(), zoned.toPlainTime(), day, day.toPlainYearMonth(), day.toPlainMonthDay()],
    Temporal.Duration.from({ hours: 2 }),
  ]
  const classes = [globalThis, Temporal, Intl].flatMap((owner) => Object.getOwnPropertyNames(owner).map((name) => owner[name]))
  const prototypes = new Set()
  for (const each of classes.filter((each) => typeof each === 'function'))
    for (let prototype = each.prototype; prototype; prototype = Object.getPrototypeOf(prototype)) prototypes.add(prototype)
  const methods = [...prototypes].flatMap((prototype) =>
    Object.getOwnPropertyNames(prototype).filter((name) => name.startsWith('toLocale')).map((name) => {
      const sample = samples.find((each) => Object.prototype.isPrototypeOf.call(prototype, Object(each)))
      const label = (prototype[Symbol.toStringTag] ?? prototype.constructor.name) + '.' + name
      if (sample === undefined) throw new Error('no sample for ' + label)
      return { label, call: (args) => sample[name](...args) }
    }),
  )
  const ARGUMENTS = [[], ['fr'], ['tlh'], [undefined, { hourCycle: 'h23' }], ['en-GB', { timeZone: 'Asia/Kolkata' }]]
  const attempt = (call) => { try { return call() } catch (error) { return error.name } }
  const results = () =>
    Object.fromEntries(methods.map(({ label, call }) => [label, ARGUMENTS.map((args) => attempt(() => call(args)))]))
  const machine = defineMachine({ name: 'app', version: 1, initial: () => ({}), commands: { run: command(results) } })
  const cluster = await startEmbedded({ machine, replicas: 1 })
  const inside = await (await cluster.connect()).machine(machine).run()
  console.log(JSON.stringify({ inside, outside: results() }))
  await cluster.close()`

async function resultsOn(TZ: string, LC_ALL: string) {
  const env = { ...process.env, TZ, LC_ALL }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', PROGRAM], { env })
  return JSON.parse(stdout) as Record<'inside' | 'outside', Record<string, string[]>>
}

test('every toLocale method gives a command the result of a host in UTC with the locale en-US', async () => {
  const [plain, foreign] = await Promise.all([resultsOn('UTC', 'en_US.UTF-8'), resultsOn('Asia/Tokyo', 'tr_TR.UTF-8')])
  expect(plain.inside).toEqual(plain.outside)
  expect(foreign.inside).toEqual(plain.outside)
  expect(foreign.outside['Temporal.Instant.toLocaleString']).not.toEqual(
    plain.outside['Temporal.Instant.toLocaleString'],
  )
})
