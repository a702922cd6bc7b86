// The buttons that inject faults into a development cluster or move its primary, and those that change pending work.
import { make } from './dom.js'

const done = document.querySelector('#done')

const LABELS = {
  kill: 'Kill',
  pause: 'Pause',
  resume: 'Resume',
  handover: 'Make primary',
  cancel: 'Cancel',
  retry: 'Retry',
}

export function actionsFor(cell, { id, kind, silence }, isPrimary, isMember) {
  const offered = silence === null ? ['kill', 'pause'] : ['resume']
  if (kind === 'replica' && isMember && !isPrimary && silence === null) offered.push('handover')
  offer(cell, offered, id)
}

/** `pathOf` returns the path that performs an action. */
export function offer(cell, offered, id, pathOf = () => 'page/do') {
  const key = `${id} ${offered}`
  if (cell.dataset.offered === key) return
  cell.dataset.offered = key
  const hadFocus = cell.contains(document.activeElement)
  cell.replaceChildren(
    ...offered.map((what) =>
      make(
        'button',
        {
          type: 'button',
          'aria-label': `${LABELS[what]} ${id}`,
          click: (event) => ask(event.target, pathOf(what), { what, id }),
        },
        LABELS[what],
      ),
    ),
  )
  if (hadFocus) cell.firstElementChild.focus()
}

async function ask(button, path, action) {
  button.disabled = true
  done.textContent = '…'
  try {
    const response = await fetch(path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(action),
    })
    done.textContent = (await response.text()).trim()
  } catch {
    done.textContent = 'The server did not respond, so the outcome is unknown.'
  }
  button.disabled = false
}
