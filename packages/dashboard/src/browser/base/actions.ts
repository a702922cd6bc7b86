// The buttons that act on a server, on pending work, or on a queue and its jobs.
import { button, enable } from './dom.ts'

const LABELS = {
  kill: 'Kill',
  pause: 'Pause',
  resume: 'Resume',
  handover: 'Make primary',
  cancel: 'Cancel',
  retry: 'Retry',
  cancelAll: 'Cancel all',
  retryAll: 'Retry all',
}
export type Action = keyof typeof LABELS

/** The newest `perform` of each cell. The buttons outlast an update, and must not act on what was shown before it. */
const performers = new WeakMap<HTMLElement, (what: never) => Promise<unknown>>()

/** Fills `cell` with a button for each action on `subject`. */
export function offer<Offered extends Action>(
  cell: HTMLElement,
  offered: readonly Offered[],
  subject: string,
  perform: (what: Offered) => Promise<unknown>,
): void {
  performers.set(cell, perform)
  const key = `${subject} ${offered}`
  if (cell.dataset['offered'] === key) return
  cell.dataset['offered'] = key
  cell.classList.add('actions')
  const hadFocus = cell.contains(document.activeElement)
  const buttons = offered.map((what) => {
    const click = async (): Promise<void> => {
      enable(made, false)
      await performers.get(cell)!(what as never)
      enable(made, true)
    }
    const made = button(LABELS[what], click, `${LABELS[what]} ${subject}`)
    return made
  })
  cell.replaceChildren(...buttons)
  if (hadFocus) buttons[0]?.focus()
}
