// The key browser's list: the keys and folders under a prefix, one page at a time.
import { button, byId, list, make, say } from './dom.js'
import { openKey } from './key-panel.js'
import type { KeyAnswers } from './keys-api.js'
import { ask, loadRights, poller, RequestError } from './requests.js'
import { hexOf, labelOf, textOf } from './value-text.js'

const input = byId<HTMLInputElement>('key-prefix')
const rows = byId('key-list')
let prefix = ''
/** The start of each page after the first, up to the one that is shown. */
let starts: string[] = []
let nextStart: string | undefined
let hasBegun = false

const up = button('Up', () => enter(hexOf(input.value.replace(/[^/]*\/?$/, ''))))
const open = button('Open as key', () => openKey(prefix))
const previous = button('Previous', () => turnTo(starts.slice(0, -1)))
const next = button('Next', () => turnTo([...starts, nextStart!]))

/** A token that is limited to prefixes begins at the first one, because it may not list the root. */
async function readPage(): Promise<KeyAnswers['list']> {
  const [first] = (await loadRights()).prefixes
  if (!hasBegun && prefix === '' && first !== undefined) enter(hexOf(first))
  hasBegun = true
  return ask('list', { key: prefix, start: starts.at(-1) ?? '' })
}

const refresh = poller(byId('key-list-problem'), async (current) => {
  const page = await current(readPage()).catch((error: unknown) => {
    if (error instanceof RequestError) {
      // The group hosts a user-defined state machine.
      byId('keys').hidden = error.status === 204
      rows.replaceChildren()
    }
    throw error
  })
  byId('keys').hidden = false
  nextStart = page.next
  next.disabled = nextStart === undefined
  say(byId('key-page'), page.entries.length === 0 ? 'No keys here.' : `Page ${starts.length + 1}`)
  list(
    rows,
    page.entries,
    ({ key, isFolder }) => `${key} ${isFolder}`,
    ({ key, isFolder }) =>
      make(
        'li',
        { class: isFolder ? 'folder' : undefined },
        button(labelOf(key), () => (isFolder ? enter(key) : openKey(key))),
      ),
  )
})

function turnTo(pages: string[]): void {
  starts = pages
  previous.disabled = starts.length === 0
  next.disabled = true
  up.disabled = open.disabled = prefix === ''
  rows.scrollTop = 0
  say(byId('key-page'), '')
  refresh()
}

function enter(folder: string): void {
  prefix = folder
  input.value = textOf(folder)
  turnTo([])
}

export function browseKeys(): void {
  input.after(up, open)
  byId('key-page').before(previous, next, ' ')
  input.addEventListener('input', () => {
    prefix = hexOf(input.value)
    turnTo([])
  })
  enter('')
}
