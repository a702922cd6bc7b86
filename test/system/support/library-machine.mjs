// A machine whose commands use popular libraries. Each function also runs on plain data, which gives the expected result.
import { command, defineMachine, query } from '@coppice/machine'
import { TZDate } from '@date-fns/tz'
import Big from 'big.js'
import { addBusinessDays, constructNow, differenceInHours, format, startOfWeek } from 'date-fns'
import dayjs from 'dayjs'
import Decimal from 'decimal.js'
import { produce } from 'immer'
import lodash from 'lodash'
import { DateTime } from 'luxon'

const anything = { '~standard': { validate: (value) => ({ value }) } }
const { pid } = process
const formatter = new Intl.DateTimeFormat('en-US', { timeStyle: 'short' })

export const initial = () => ({ total: '1', due: new Date(0), rows: [], settings: { tags: [] } })

export const functions = {
  decimal(s, n) {
    const interest = new Decimal(1 + n / 1e4).pow('30.5').ln()
    s.total = interest.plus(s.total).toFixed(8)
    return [s.total, new Decimal('2.675').toFixed(2)]
  },
  big: (s, n) => (s.total = new Big(s.total).plus(n).div(3).round(6).toString()),
  dateFns(s, n) {
    s.due = addBusinessDays(startOfWeek(constructNow(s.due)), n % 30)
    s.label = formatter.format(s.due)
    return [format(s.due, 'PPpp'), differenceInHours(s.due, '2027-01-09T19:30'), s.label]
  },
  zoned: (s, n) => [format(new TZDate(2027, 2, n % 28, 2, 30, 'America/New_York'), 'Pp xxx'), +TZDate.tz('Asia/Tokyo')],
  luxon(s, n) {
    s.due = DateTime.now().setZone('Europe/Berlin').plus({ days: n }).startOf('day').toJSDate()
    return [DateTime.fromJSDate(s.due).toISO(), DateTime.fromISO('2027-03-28T02:30').toMillis()]
  },
  dayjs: (s, n) => [dayjs().add(n, 'hour').endOf('month').format(), dayjs(s.due).diff('2027-01-09 19:30', 'minute')],
  lodash(s, n) {
    s.rows = lodash.sortBy(lodash.uniqBy([...s.rows, { id: n % 20, at: Date.now() }], 'id'), 'id')
    return [lodash.groupBy(s.rows, ({ id }) => id % 3), lodash.shuffle(s.rows).length]
  },
  immer(s, n) {
    s.settings = produce(structuredClone(s.settings), ({ tags }) => void tags.splice(n % 3, 1, n))
    return s.settings
  },
}

export const libraries = defineMachine({
  name: 'libraries',
  version: 1,
  initial,
  commands: {
    ...lodash.mapValues(functions, (run) => command(anything, run)),
    timed: command(anything, (s, [name, input], { now }) => ({ now, result: functions[name](s, input) })),
    pad: command(anything, (s) => s.rows.push({})),
  },
  queries: { state: query((s) => s), pid: query(() => pid) },
})
