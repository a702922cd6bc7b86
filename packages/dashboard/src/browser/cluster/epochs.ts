// The list of epochs, each with its write pause.
import type { ClusterLook } from '../api/cluster-api.ts'
import { byId, list, make, say } from '../base/dom.ts'
import { duration, moment, names } from '../base/text.ts'

const box = byId('epochs')
/** Users do not notice a shorter pause. */
const SHORT_MS = 100
const MAX_MS = 30_000

const CAUSES: Readonly<Record<string, string>> = {
  bootstrap: 'the group was formed',
  failover: 'a server failed',
  restore: 'a server joined or replaced a member',
  operator: 'an operator requested it',
  leave: 'a server shut down gracefully',
  affinity: 'the primary follows its writers',
}

export function showEpochs({ atMs, epochs }: ClusterLook): void {
  list(
    box,
    epochs,
    ({ epoch }) => epoch,
    ({ epoch, members, cause, detail }) =>
      make(
        'li',
        {},
        make('time'),
        ' ',
        make('strong', {}, `epoch ${epoch}`),
        members.length === 0
          ? `: ${detail}`
          : `: primary ${members[0]}${members.length > 1 ? ` with ${names(members.slice(1))}` : ''}, because ${CAUSES[cause] ?? cause}${detail === '' ? '' : `: ${detail}`}`,
        make('span', { class: 'pause' }),
        make('span', { class: 'bar', 'aria-hidden': 'true' }),
      ),
    (item, { atMs: begun, writePauseMs }) => {
      say(item.querySelector('time')!, begun === null ? '' : moment(begun, atMs))
      say(item.querySelector('.pause')!, writePauseMs === null ? '' : `. Writes paused for ${duration(writePauseMs)}.`)
      const bar = item.querySelector<HTMLElement>('.bar')!
      bar.hidden = writePauseMs === null
      if (writePauseMs === null) return
      bar.classList.toggle('short', writePauseMs < SHORT_MS)
      // The scale is logarithmic, from 1 ms to 30 s.
      bar.style.width = `${Math.max(2, Math.min(100, (100 * Math.log(Math.max(1, writePauseMs))) / Math.log(MAX_MS)))}%`
    },
  )
}
