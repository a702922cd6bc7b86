// The table of a key's versions.
import type { KeyAnswers } from '../api/keys-api.ts'
import { button, byId, list, make, say } from '../base/dom.ts'
import { may } from '../base/rights.ts'
import { duration } from '../base/text.ts'
import { hexOf, isText, labelOf, textOf } from '../base/value-text.ts'
import type { OpenKey } from './open-key.ts'

type Actions = Readonly<Record<'view' | 'restore', (version: number) => void>>

export function showHistory({ key, history }: OpenKey, actions: Actions): void {
  const { versions = [], more = false, of = 0, readAt = 0, before } = history ?? {}
  byId('key-past').hidden = versions.length === 0 && before === undefined
  byId('key-newest').hidden = before === undefined
  byId('key-older').hidden = !more
  list(
    byId('key-history'),
    versions,
    ({ version }) => `${key} ${version} ${version === of}`,
    (each) => rowOf(each, of, actions),
    (row, { agoMs }) =>
      say(row.children[1]!, agoMs === undefined ? '' : `${duration(agoMs + Date.now() - readAt)} ago`),
  )
}

function rowOf(
  { version, value }: KeyAnswers['history']['versions'][number],
  present: number,
  { view, restore }: Actions,
): Element {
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
