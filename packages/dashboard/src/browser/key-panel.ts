// The key browser's view of one key: its live value, an editor, and its history. Every change names the version that the
// viewer has seen, so it never overwrites a write that the viewer has not seen.
import { button, byId, list, make, say } from './dom.js'
import type { KeyAction, KeyAnswers } from './keys-api.js'
import { ask, change, mayWrite, needing, poller, report } from './requests.js'
import { bytes, duration } from './text.js'
import { bestFormat, isEditableText, labelOf, parse, render, type Format } from './value-text.js'

const HISTORY_PAGE = 10

interface OpenKey {
  readonly key: string
  /** The value in the editor, before any edit. */
  shown?: KeyAnswers['value']
  /** The earlier version that the viewer has chosen to look at. */
  earlier?: number | undefined
  isEdited?: boolean
  /** The history that is shown: the key's version then, and the time at which it was read. */
  history?: (KeyAnswers['history'] & { readonly of: number; readonly readAt: number }) | undefined
  versions: number
}

const editor = byId<HTMLTextAreaElement>('key-value')
const formats = byId<HTMLSelectElement>('key-format')
const done = byId('key-done')
let open: OpenKey
let format: Format = 'text'

const save = button('Save', () => {
  const value = edited()
  if (value !== undefined) void apply({ action: 'put', key: open.key, ifVersion: open.shown!.version, value })
})
const reset = button('Show current value', () => view(undefined))
const remove = button('Delete', () => {
  const action = { action: 'delete', key: open.key, ifVersion: open.shown!.version } as const
  if (confirm(`Delete ${labelOf(open.key)}?`)) void apply(action)
})
const older = button('Show older versions', () => {
  open.versions *= 4
  refresh()
})
formats.after(needing('write', save), reset, needing('write', remove))
byId('key-history').parentElement!.after(older)

editor.addEventListener('input', () => {
  open.isEdited = true
  showControls()
})
formats.addEventListener('change', () => {
  const value = open.isEdited === true ? edited() : open.shown?.value
  const wanted = formats.value as Format
  // An edit must survive the change of format.
  if (value !== undefined && (open.isEdited !== true || wanted === 'bytes' || isEditableText(value)))
    showValue(value, wanted)
  formats.value = format
})

const refresh = poller(byId('key-problem'), async (current) => {
  const { key, earlier, versions } = open
  const { version, ttlMs } = await current(ask('head', { key }))
  if (!open.isEdited && open.shown?.version !== (earlier ?? version)) {
    const value = await current(ask('value', { key, ...(earlier && { version: String(earlier) }) }))
    if (!open.isEdited) {
      const best = open.shown?.size ? format : bestFormat(value.value)
      open.shown = value
      showValue(value.value, best)
    }
  }
  say(byId('key-facts'), factsOf(version, ttlMs))
  const { history } = open
  if (history?.of !== version || (history.more && history.versions.length < versions)) {
    const read = await current(ask('history', { key, limit: String(versions) }))
    open.history = { ...read, of: version, readAt: Date.now() }
  }
  showHistory()
})

export function openKey(key: string): void {
  if (!mayDiscard()) return
  open = { key, versions: HISTORY_PAGE }
  byId('key-panel').hidden = false
  say(byId('key-name'), labelOf(key))
  say(byId('key-facts'), 'Loading …')
  report(done, '')
  showValue('', 'text')
  showHistory()
  refresh()
}

function mayDiscard(): boolean {
  return open?.isEdited !== true || confirm('Discard your edit?')
}

function view(earlier: number | undefined): void {
  if (!mayDiscard()) return
  Object.assign(open, { earlier, isEdited: false })
  report(done, '')
  showValue(open.shown!.value, format)
  refresh()
}

async function apply(action: KeyAction): Promise<void> {
  const [changed, panel] = [open, byId<HTMLFieldSetElement>('key-panel')]
  panel.disabled = true
  if (await change(action, done)) Object.assign(changed, { earlier: undefined, isEdited: false })
  panel.disabled = false
  refresh()
}

/** Returns the editor's bytes, or reports why it has none. */
function edited(): string | undefined {
  try {
    return parse(editor.value, format)
  } catch (error) {
    report(done, error as Error)
    return undefined
  }
}

function factsOf(version: number, ttlMs: number | undefined): string {
  const shown = open.shown!
  const limit =
    shown.size > shown.value.length / 2
      ? ` · too large to edit; the first ${bytes(shown.value.length / 2)} are shown`
      : ''
  if (open.earlier !== undefined) return `Earlier version ${shown.version} · ${bytes(shown.size)}${limit}`
  if (open.isEdited === true && shown.version !== version)
    return 'Another client has changed this key since you began to edit.'
  if (version === 0) return `This key does not exist.${mayWrite() ? ' Saving a value creates it.' : ''}`
  const lifetime = ttlMs === undefined ? 'no ttl' : `expires in ${duration(ttlMs)}`
  const editing = !mayWrite() ? ' · your token cannot write' : editor.readOnly ? ' · editable as bytes only' : ''
  return `Version ${shown.version} · ${bytes(shown.size)} · ${lifetime}${limit || editing}`
}

function showValue(value: string, wanted: Format): void {
  formats.value = format = wanted
  editor.value = render(value, format)
  const isWhole = open.shown !== undefined && open.shown.size === open.shown.value.length / 2
  editor.readOnly =
    !mayWrite() || !isWhole || open.earlier !== undefined || (format !== 'bytes' && !isEditableText(value))
  showControls()
}

function showControls(): void {
  save.disabled = open.isEdited !== true
  reset.disabled = open.isEdited !== true && open.earlier === undefined
  remove.disabled = !open.shown?.version || open.earlier !== undefined
}

function showHistory(): void {
  const { versions = [], more = false, of = 0, readAt = 0 } = open.history ?? {}
  older.hidden = !more
  list(
    byId('key-history'),
    versions,
    ({ version }) => `${version} ${version === of}`,
    (each) => rowOf(each, of),
    (row, { agoMs }) =>
      say(row.children[1]!, agoMs === undefined ? '' : `${duration(agoMs + Date.now() - readAt)} ago`),
  )
}

function rowOf({ version, value }: KeyAnswers['history']['versions'][number], present: number): Element {
  const restore = (): void => {
    const action = { action: 'restore', key: open.key, ifVersion: open.history!.of, version } as const
    if (confirm(`Give ${labelOf(open.key)} the value of version ${version} again?`)) void apply(action)
  }
  const actions = [
    button('View', () => view(version), `View version ${version}`),
    needing('write', button('Restore', restore, `Restore version ${version}`)),
  ]
  return make(
    'tr',
    {},
    make('td', {}, String(version)),
    make('td'),
    make(
      'td',
      { class: 'preview' },
      value === undefined ? make('em', {}, 'deleted or expired') : make('code', {}, labelOf(value)),
    ),
    make('td', { class: 'number' }, ...(version === present ? ['current'] : value === undefined ? [] : actions)),
  )
}
