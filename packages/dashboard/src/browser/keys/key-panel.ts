// The view of one key: its live value, its lifetime and its history. Every change names the version that the viewer has
// seen, so it never overwrites a write that the viewer has not seen.
import { byId, enable, onClick, report, say, showFacts } from '../base/dom.ts'
import type { KeyAction } from '../api/keys-api.ts'
import { linkTo, type Address } from '../base/links.ts'
import { ask, change, poller, RequestError } from '../base/requests.ts'
import { may, whyUnreadable } from '../base/rights.ts'
import { bytes } from '../base/text.ts'
import { showHistory } from './key-history.ts'
import { factsOf, isWhole, noteOf, type OpenKey } from './open-key.ts'
import { draftOf, ValueEditor } from './value-editor.ts'
import { bestFormat, labelOf, nameIn, render } from '../base/value-text.ts'

const HISTORY_PAGE = 10
/** The history grows to this many versions, and then moves on by as many. */
const MAX_HISTORY = 640
/** A purge or a compaction removes versions without changing the key, so the history is read again after this many ms. */
const HISTORY_MS = 3_000
/** For this many ms after a change, a member may answer without it, such as a primary that has just been replaced. */
const LAG_MS = 5_000
const CONFLICT = 409

const panel = byId('key-panel')
const newName = byId<HTMLInputElement>('key-new-name')
const done = byId('key-done')
const editor = new ValueEditor(showState)
/** By their links: the open key, and those with an unsaved edit or a pending change, to which the viewer may return. */
const opened = new Map<string, OpenKey>()
let open: OpenKey
/** Set while `done` reports a change: its key, and the key's version after that change, once it has been read. */
let reported: { readonly key: string; version?: number } | undefined
let lastChange: { readonly key: string; readonly replaced: number; readonly at: number } | undefined

const save = onClick('key-save', () => void (open.newName === undefined ? put(open.shown!.version) : create()))
const overwrite = onClick('key-overwrite', () => void put(open.theirs!.version))
const reset = onClick('key-reset', () => view(undefined))
const remove = onClick('key-delete', () => {
  const action = { action: 'delete', key: open.key, ifVersion: (open.theirs ?? open.shown!).version } as const
  if (confirm(`Delete ${labelOf(open.key)}?`)) void apply(action)
})
const compare = onClick('key-compare', compareWithTaken)
onClick('key-yield', () => load(undefined))
onClick('key-older', () => {
  if (open.versions < MAX_HISTORY) open.versions *= 4
  else open.before = open.history!.versions.at(-1)!.version
  refresh()
})
onClick('key-newest', () => {
  open.before = undefined
  refresh()
})
newName.addEventListener('input', () => {
  open.newName = newName.value
  showState()
})
newName.addEventListener('keydown', ({ key, isComposing }) => {
  if (key === 'Enter' && !isComposing) save.click()
})
panel.addEventListener('input', () => showOutcome(''))
addEventListener('beforeunload', (event) => {
  if (hasUnsavedEdits()) event.preventDefault()
})

const refresh = poller(byId('key-problem'), 1_000, async (current) => {
  const { key, earlier, versions, before } = open
  if (open.newName !== undefined || open.isChanging === true || whyUnreadable(key) !== undefined) return
  const head = await current(ask('head', { key }))
  if (predatesChange(key, head.version)) return
  open.head = head
  if (reported?.key === key && (reported.version ??= head.version) !== head.version) showOutcome('')
  if (!open.draft.isEdited && open.shown?.version !== (earlier ?? head.version)) {
    const shown = await current(ask('value', { key, ...(earlier && { version: String(earlier) }) }))
    if (earlier === undefined && predatesChange(key, shown.version)) return
    if (!open.draft.isEdited) {
      open.shown = shown
      open.draft = draftOf(shown.value, may('write') && isWhole(shown) && earlier === undefined, open.draft)
      editor.show(open.draft)
    }
  }
  if (!open.draft.isEdited || open.shown?.version === head.version) open.theirs = undefined
  else if (open.theirs?.version !== head.version) open.theirs = await current(ask('value', { key }))
  showState()
  const { history } = open
  const isOutdated =
    history?.of !== head.version || history.before !== before || Date.now() - history.readAt > HISTORY_MS
  if (isOutdated || (history.more && history.versions.length < versions)) {
    const read = await current(ask('history', { key, limit: String(versions), before: String(before ?? 0) }))
    open.history = { ...read, of: head.version, before, readAt: Date.now() }
    if (
      earlier !== undefined &&
      earlier < (before ?? Infinity) &&
      !read.more &&
      read.versions.every(({ version }) => version !== earlier)
    )
      load(undefined)
  }
  showHistory(open, { view, restore })
})

/** Whether a member has answered with the key as it was before the viewer's last change. */
function predatesChange(key: string, version: number): boolean {
  if (lastChange?.key !== key || performance.now() - lastChange.at > LAG_MS) return false
  return version === 0 ? lastChange.replaced === 0 : version <= lastChange.replaced
}

function showOutcome(outcome: string | Error): void {
  reported = undefined
  report(done, outcome)
}

export function hasUnsavedEdits(): boolean {
  return [...opened.values()].some(({ draft }) => draft.isEdited)
}

export function openKeyPanel({ view: kind, subject: key }: Address): void {
  panel.hidden = kind === 'keys'
  if (panel.hidden) return
  const isNew = kind === 'new-key'
  // The outcome of creating a key stays while the page moves on to that key.
  if (isNew || reported?.key !== key) showOutcome('')
  for (const [link, each] of opened) if (!each.draft.isEdited && each.isChanging !== true) opened.delete(link)
  const draft = draftOf('', isNew && may('write'))
  open = opened.get(linkTo(kind, key)) ?? {
    key,
    draft,
    versions: HISTORY_PAGE,
    ...(isNew && { newName: labelOf(key) }),
  }
  opened.set(linkTo(kind, key), open)
  say(byId('key-name'), isNew ? 'New key' : labelOf(key))
  const wasNaming = document.activeElement === newName
  newName.parentElement!.hidden = !isNew
  newName.value = open.newName ?? ''
  const field = byId<HTMLTextAreaElement>('key-value')
  field.placeholder = isNew ? 'Value' : ''
  if (isNew) newName.focus()
  else if (wasNaming) field.focus()
  editor.show(open.draft)
  showHistory(open, { view, restore })
  refresh()
}

function view(earlier: number | undefined): void {
  if (!open.draft.isEdited || confirm('Discard your edit?')) load(earlier)
}

/** Replaces the editor's content with an earlier version, or with the current value. */
function load(earlier: number | undefined): void {
  const draft = draftOf('', open.newName !== undefined, open.draft)
  Object.assign(open, { earlier, shown: undefined, theirs: undefined, draft })
  showOutcome('')
  editor.show(open.draft)
  refresh()
}

function put(ifVersion: number, key = open.key): Promise<string | Error> {
  return apply({ action: 'put', key, ifVersion, value: editor.value })
}

async function create(): Promise<void> {
  const created = open
  const key = nameIn(newName.value, open.key)
  const refusal = whyUnreadable(key)
  if (refusal !== undefined) return showOutcome(new Error(refusal))
  const outcome = await put(0, key)
  if (outcome instanceof RequestError && outcome.status === CONFLICT) created.taken = key
  showState()
  if (typeof outcome === 'string' && location.hash === linkTo('new-key', created.key))
    location.replace(linkTo('key', key))
}

/** Makes the value of a new key an edit of the key that has its name, so that the viewer can choose between the two. */
function compareWithTaken(): void {
  const key = open.taken!
  if (opened.get(linkTo('key', key))?.draft.isEdited && !confirm(`Discard your other edit of ${labelOf(key)}?`)) return
  const shown = { version: 0, value: '', size: 0 }
  opened.delete(linkTo('new-key', open.key))
  opened.set(linkTo('key', key), { key, shown, draft: { ...open.draft, isEdited: true }, versions: HISTORY_PAGE })
  location.replace(linkTo('key', key))
}

function restore(version: number): void {
  if (open.isChanging === true) return
  const ifVersion = open.history!.of
  const question = [`Give ${labelOf(open.key)} the value of version ${version} again?`]
  if (ifVersion === 0)
    question.push('The key has expired or was deleted. It becomes permanent: it gets no TTL, session or lease.')
  if (open.draft.isEdited) question.push('Your edit will be discarded.')
  if (confirm(question.join('\n\n'))) void apply({ action: 'restore', key: open.key, ifVersion, version })
}

async function apply(action: KeyAction): Promise<string | Error> {
  const changed = open
  const { draft } = changed
  // The editor is locked until the new version is loaded, because an edit of the old one would conflict.
  Object.assign(changed, { isChanging: true, draft: { ...draft, isWritable: false } })
  showOutcome('…')
  editor.show(open.draft)
  // This abandons a poll, which might take the change for that of another client.
  refresh()
  const outcome = await change(action, labelOf(action.key))
  changed.isChanging = false
  showOutcome(outcome)
  if (typeof outcome === 'string') {
    reported = { key: action.key }
    changed.draft.isEdited = false
    Object.assign(changed, { earlier: undefined, shown: undefined, theirs: undefined })
    lastChange = { key: action.key, replaced: action.ifVersion, at: performance.now() }
  } else changed.draft = draft
  editor.show(open.draft)
  refresh()
  return outcome
}

function showState(): void {
  const { key, newName: name, draft, shown, theirs, earlier, isChanging = false } = open
  const hasChange =
    name === undefined ? draft.isEdited || shown?.version === 0 : name !== '' && (draft.isEdited || !name.endsWith('/'))
  const maySave = hasChange && draft.isWritable && editor.isValid
  save.hidden = !may('write')
  enable(save, maySave && theirs === undefined)
  enable(overwrite, maySave)
  for (const each of [reset, remove, byId<HTMLButtonElement>('key-yield')]) enable(each, !isChanging)
  compare.hidden = name === undefined || isChanging || open.taken !== nameIn(name, key)
  newName.readOnly = isChanging
  reset.hidden = !draft.isEdited && earlier === undefined
  say(reset, draft.isEdited ? 'Discard edit' : 'Show current value')
  remove.hidden = !may('write') || !(theirs ?? shown)?.version || earlier !== undefined
  say(byId('key-note'), name === undefined ? (whyUnreadable(key) ?? noteOf(open)) : '')
  showFacts(byId('key-facts'), factsOf(open))
  showCollision()
}

/** Shows the key's current value beside the viewer's edit, and lets the viewer choose. */
function showCollision(): void {
  const { theirs } = open
  byId('key-collision').hidden = theirs === undefined
  if (theirs === undefined) return
  const { version, value } = theirs
  const part = isWhole(theirs) ? '' : `, first ${bytes(value.length / 2)}`
  const isGone = version === 0
  say(
    byId('key-theirs-title'),
    isGone ? 'Saving creates it again, without a TTL or a session.' : `Current value (version ${version}${part})`,
  )
  byId('key-theirs').hidden = isGone
  say(byId('key-theirs'), render(value, bestFormat(value)))
  say(overwrite, isGone ? 'Create it with my value' : 'Replace it with my value')
  say(byId('key-yield'), isGone ? 'Leave it deleted' : 'Keep the current value')
}
