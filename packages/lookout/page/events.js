// The newest events of all servers, in words, the last one first.
import { list, make } from './dom.js'
import { moment } from './text.js'

const MOST = 200
const box = document.querySelector('#events')
let events = []
let isFirst = true

export function showEvents(look) {
  if (look.events.length === 0 && !isFirst) return
  // By the clocks of the servers.
  events = [...events, ...look.events].sort((x, y) => y.atMs - x.atMs).slice(0, MOST)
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
