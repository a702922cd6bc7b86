// The recent events of all servers, newest first.
import { list, make } from './dom.js'
import { moment } from './text.js'

const MAX_ENTRIES = 200
const box = document.querySelector('#events')
let events = []
let isFirst = true

export function showEvents(look) {
  if (look.events.length === 0 && !isFirst) return
  // The order follows the servers' own clocks.
  events = [...events, ...look.events].sort((x, y) => y.atMs - x.atMs).slice(0, MAX_ENTRIES)
  const classes = isFirst ? '' : 'new'
  isFirst = false
  list(
    box,
    events,
    ({ server, number, atMs }) => `${server} ${number} ${atMs}`,
    ({ server, atMs, words }) =>
      make(
        'li',
        { class: classes },
        make('time', { datetime: new Date(atMs).toISOString() }, moment(atMs, look.atMs)),
        ' ',
        make('span', { class: 'who' }, server),
        ` ${words}`,
      ),
  )
  if (events.length === 0) box.replaceChildren(make('li', {}, 'No recent events.'))
}
