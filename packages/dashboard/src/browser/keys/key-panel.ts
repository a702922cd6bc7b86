// The view of one key: its live value, its lifetime and its history. Every change names the version that the viewer has
// seen, so it never overwrites a write that the viewer has not seen.
import { button, byId, list, make, onClick, report, say, showFacts } from '../base/dom.js'
import type { KeyAction, KeyAnswers } from '../api/keys-api.js'
import { linkTo, type Address } from '../base/links.js'
import { ask, change, poller } from '../base/requests.js'
import { may, whyUnreadable } from '../base/rights.js'
import { bytes, duration } from '../base/text.js'
import { draftOf, ValueEditor, type Draft } from './value-editor.js'
import { hexOf, isText, labelOf, textOf } from '../base/value-text.js'

const HISTORY_PAGE = 10
/** Stands for a key that is being created. No key is empty. */
const NEW = ''

interface OpenKey {
  readonly key: string
  draft: Draft
  head?: KeyAnswers['head']
  /** The value in the editor, before any edit. */
  shown?: KeyAnswers['value'] | undefined
  /** The earlier version that the viewer has chosen to look at. */
  earlier?: number | undefined
  /** The history that is shown: the key's version then, and the time at which it was read. */
  history?: KeyAnswers['history'] & { readonly of: number; readonly readAt: number }
  versions: number
}

const panel = byId<HTMLFieldSetElement>('key-panel')
const newName = byId<HTMLInputElement>('key-new-name')
const done = byId('key-done')
const editor = new ValueEditor(showState)
/** The open key and those with unsaved edits, which are still there when the viewer returns to them. */
const opened = new Map<string, OpenKey>()
let open: OpenKey
/** Set while `done` reports a change: the key's version after that change, once it has been read. */
let reported: { version?: number } | undefined

const save = onClick('key-save', () => {
  if (open.key === NEW) void create(hexOf(newName.value))
  else void apply({ action: 'put', key: open.key, ifVersion: open.shown!.version, value: editor.value })
})
const reset = onClick('key-reset', () => view(undefined))
const remove = onClick('key-delete', () => {
  const action = { action: 'delete', key: open.key, ifVersion: open.shown!.version } as const
  if (confirm(`Delete ${labelOf(open.key)}?`)) void apply(action)
})
const older = onClick('key-older', () => {
  open.versions *= 4
  refresh()
})
newName.addEventListener('input', showState)
panel.addEventListener('input', () => showOutcome(''))
addEventListener('beforeunload', (event) => {
  if (hasUnsavedEdits()) event.preventDefault()
})

const refresh = poller(byId('key-problem'), 1_000, async (current) => {
  const { key, earlier, versions } = open
  if (key === NEW || whyUnreadable(key) !== undefined) return
  const head = await current(ask('head', { key }))
  open.head = head
  if (reported !== undefined && (reported.version ??= head.version) !== head.version) showOutcome('')
  if (!open.draft.isEdited && open.shown?.version !== (earlier ?? head.version)) {
    const shown = await current(ask('value', { key, ...(earlier && { version: String(earlier) }) }))
    if (!open.draft.isEdited) {
      open.shown = shown
      open.draft = draftOf(shown.value, may('write') && isWhole(shown) && earlier === undefined, open.draft)
      editor.show(open.draft)
    }
  }
  showState()
  const { history } = open
  if (history?.of !== head.version || (history.more && history.versions.length < versions)) {
    const read = await current(ask('history', { key, limit: String(versions) }))
    open.history = { ...read, of: head.version, readAt: Date.now() }
  }
  showHistory()
})

function showOutcome(outcome: string | Error): void {
  reported = undefined
  report(done, outcome)
}

export function hasUnsavedEdits(): boolean {
  return [...opened.values()].some(({ draft }) => draft.isEdited)
}

export function openKeyPanel({ view: kind, subject }: Address): void {
  panel.hidden = kind === 'keys'
  if (panel.hidden) return
  const key = kind === 'key' ? subject : NEW
  // The outcome of creating a key stays while the page moves on to that key.
  if (!opened.has(NEW) || key !== hexOf(newName.value)) showOutcome('')
  for (const each of opened.values()) if (!each.draft.isEdited) opened.delete(each.key)
  if (key === NEW && !opened.has(NEW)) newName.value = textOf(subject)
  open = opened.get(key) ?? { key, draft: draftOf('', key === NEW && may('write')), versions: HISTORY_PAGE }
  opened.set(key, open)
  say(byId('key-name'), key === NEW ? 'New key' : labelOf(key))
  newName.parentElement!.hidden = key !== NEW
  byId<HTMLTextAreaElement>('key-value').placeholder = key === NEW ? 'Value' : ''
  if (key === NEW) newName.focus()
  editor.show(open.draft)
  showHistory()
  refresh()
}

function view(earlier: number | undefined): void {
  if (open.draft.isEdited && !confirm('Discard your edit?')) return
  Object.assign(open, { earlier, shown: undefined, draft: draftOf('', open.key === NEW, open.draft) })
  showOutcome('')
  editor.show(open.draft)
  refresh()
}

async function create(key: string): Promise<void> {
  const refusal = whyUnreadable(key)
  if (refusal !== undefined) showOutcome(new Error(refusal))
  else if (await apply({ action: 'put', key, ifVersion: 0, value: editor.value })) location.replace(linkTo('key', key))
}

async function apply(action: KeyAction): Promise<boolean> {
  const changed = open
  panel.disabled = true
  reported = undefined
  const isDone = await change(action, done)
  panel.disabled = false
  if (isDone) {
    reported = {}
    // The editor is locked until the new version is loaded, because an edit of the old one would conflict.
    const draft = { ...changed.draft, isEdited: false, isWritable: false }
    Object.assign(changed, { earlier: undefined, shown: undefined, draft })
    editor.show(open.draft)
  }
  refresh()
  return isDone
}

const isWhole = ({ size, value }: KeyAnswers['value']): boolean => size === value.length / 2

function showState(): void {
  const { key, draft, shown, earlier } = open
  const hasChange =
    key === NEW
      ? newName.value !== '' && (draft.isEdited || !newName.value.endsWith('/'))
      : draft.isEdited || shown?.version === 0
  save.hidden = !may('write')
  save.disabled = !hasChange || !draft.isWritable || !editor.isValid
  reset.hidden = !draft.isEdited && earlier === undefined
  say(reset, draft.isEdited ? 'Discard edit' : 'Show current value')
  remove.hidden = !may('write') || !shown?.version || earlier !== undefined
  say(byId('key-note'), key === NEW ? '' : (whyUnreadable(key) ?? noteOf(open)))
  showFacts(byId('key-facts'), factsOf(open))
}

function noteOf({ draft, head, shown, earlier }: OpenKey): string {
  if (shown === undefined) return ''
  if (!isWhole(shown)) return `This value is too large to edit. Its first ${bytes(shown.value.length / 2)} are shown.`
  if (earlier !== undefined) return 'This is an earlier version.'
  if (draft.isEdited && shown.version !== head?.version)
    return head?.version === 0
      ? 'This key has expired or was deleted since you began to edit.'
      : 'Another client has changed this key since you began to edit.'
  return shown.version === 0 ? `This key does not exist.${may('write') ? ' Saving a value creates it.' : ''}` : ''
}

function factsOf({ head, shown, earlier }: OpenKey): [string, string][] {
  if (head === undefined || (earlier ?? head.version) === 0) return []
  const facts: [string, string][] = [
    ['Version', String(shown?.version ?? '…')],
    ['Size', shown === undefined ? '…' : bytes(shown.size)],
  ]
  if (earlier !== undefined) return facts
  const { ttlMs, session } = head
  const ends = ttlMs === undefined ? [] : [`in ${duration(ttlMs)}`]
  if (session) ends.push(`with its ${session.lease === undefined ? 'session' : 'lease'}`)
  facts.push(['Expires', ends.join(', or ') || (session === null ? 'never' : 'no TTL')])
  if (!session) return facts
  const name = session.name ? ` (${labelOf(hexOf(session.name))})` : ''
  const ttl = `, TTL ${duration(session.ttlMs)}`
  return [
    ...facts,
    session.lease === undefined ? ['Session', session.id + name + ttl] : ['etcd lease', session.lease + ttl],
  ]
}

function showHistory(): void {
  const { versions = [], more = false, of = 0, readAt = 0 } = open.history ?? {}
  byId('key-past').hidden = versions.length === 0
  older.hidden = !more
  list(
    byId('key-history'),
    versions,
    ({ version }) => `${open.key} ${version} ${version === of}`,
    (each) => rowOf(each, of),
    (row, { agoMs }) =>
      say(row.children[1]!, agoMs === undefined ? '' : `${duration(agoMs + Date.now() - readAt)} ago`),
  )
}

function restore(version: number): void {
  const ifVersion = open.history!.of
  const question = [`Give ${labelOf(open.key)} the value of version ${version} again?`]
  if (ifVersion === 0)
    question.push('The key has expired or was deleted. It becomes permanent: it gets no TTL, session or lease.')
  if (open.draft.isEdited) question.push('Your edit will be discarded.')
  if (confirm(question.join('\n\n'))) void apply({ action: 'restore', key: open.key, ifVersion, version })
}

function rowOf({ version, value }: KeyAnswers['history']['versions'][number], present: number): Element {
  const actions = [button('View', () => view(version), `View version ${version}`)]
  if (may('write')) actions.push(button('Restore', () => restore(version), `Restore version ${version}`))
  const preview = value === undefined ? make('em', {}, 'deleted or expired') : make('code', {}, previewOf(value))
  return make(
    'tr',
    {},
    make('td', {}, String(version)),
    make('td'),
    make('td', { class: 'preview' }, preview),
    make('td', { class: 'actions' }, ...(version === present ? ['current'] : value === undefined ? [] : actions)),
  )
}

function previewOf(value: string): string {
  return labelOf(isText(value) ? hexOf(textOf(value).replace(/\s+/g, ' ')) : value)
}
