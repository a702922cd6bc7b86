// The recent events of all servers, newest first.
import type { ClusterUpdate, SeenEvent } from '../api/cluster-api.ts'
import { byId, list, make } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import { moment } from '../base/text.ts'
import { hexOf, textOf } from '../base/value-text.ts'

const MAX_ENTRIES = 500
const filter = byId<HTMLInputElement>('event-filter')
let events: SeenEvent[] = []

const keyOf = ({ server, number, atMs }: SeenEvent): string => `${server} ${number} ${atMs}`

filter.addEventListener('input', () => {
  history.replaceState(null, '', linkTo('events', hexOf(filter.value)))
  render()
})

export function openEvents({ subject }: Address): void {
  filter.value = textOf(subject)
  render()
}

export function showEvents(update: ClusterUpdate): void {
  if (update.events.length === 0) return
  // A stream that was reopened repeats events. The order follows the servers' own clocks.
  const distinct = new Map([...events, ...update.events].map((event) => [keyOf(event), event]))
  events = [...distinct.values()].sort((x, y) => y.atMs - x.atMs || y.number - x.number).slice(0, MAX_ENTRIES)
  render()
}

function render(): void {
  const wanted = filter.value.toLowerCase()
  const shown = events.filter(({ server, words }) => `${server} ${words}`.toLowerCase().includes(wanted))
  byId('no-events').hidden = shown.length > 0
  list(byId('events'), shown, keyOf, ({ server, atMs, name, words }) =>
    make(
      'li',
      { class: name === 'warning' || name === 'error' ? 'failed' : undefined },
      make('time', { datetime: new Date(atMs).toISOString() }, moment(atMs, Date.now())),
      make('span', {}, make('strong', {}, server), ` ${words}`),
    ),
  )
}
