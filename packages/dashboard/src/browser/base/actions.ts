// The buttons that inject faults into a development cluster or move its primary, and those that change pending work.
import { button, enable } from './dom.ts'

const LABELS = {
  kill: 'Kill',
  pause: 'Pause',
  resume: 'Resume',
  handover: 'Make primary',
  cancel: 'Cancel',
  retry: 'Retry',
}
export type Action = keyof typeof LABELS

/** Fills `cell` with a button for each action on the server or the work `id`. */
export function offer(
  cell: HTMLElement,
  offered: readonly Action[],
  id: string,
  perform: (what: Action) => Promise<unknown>,
): void {
  const key = `${id} ${offered}`
  if (cell.dataset['offered'] === key) return
  cell.dataset['offered'] = key
  const hadFocus = cell.contains(document.activeElement)
  const buttons = offered.map((what) => {
    const click = async (): Promise<void> => {
      enable(made, false)
      await perform(what)
      enable(made, true)
    }
    const made = button(LABELS[what], click, `${LABELS[what]} ${id}`)
    return made
  })
  cell.replaceChildren(...buttons)
  if (hadFocus) buttons[0]?.focus()
}
