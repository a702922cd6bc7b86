// The page's state for a key that the viewer has opened, and the texts that describe it.
import type { KeyAnswers } from '../api/keys-api.ts'
import { may } from '../base/rights.ts'
import { bytes, duration } from '../base/text.ts'
import { labelOfText } from '../base/value-text.ts'
import type { Draft } from './value-editor.ts'

export interface OpenKey {
  /** For a key that is being created, the folder in which the viewer began. */
  readonly key: string
  /** The typed name of a key that is being created. */
  newName?: string
  /** The name that was last refused for this new key, because a key has it already. */
  taken?: string
  draft: Draft
  head?: KeyAnswers['head']
  /** The value in the editor, before any edit. */
  shown?: KeyAnswers['value'] | undefined
  /** The current value, if the key has changed since the viewer began to edit. */
  theirs?: KeyAnswers['value'] | undefined
  /** The earlier version that the viewer has chosen to look at. */
  earlier?: number | undefined
  /** The history that is shown: the key's version then, and the time at which it was read. */
  history?: KeyAnswers['history'] & {
    readonly of: number
    readonly readAt: number
    readonly before: number | undefined
  }
  versions: number
  /** The history shows only versions before this one. Undefined while it begins with the newest. */
  before?: number | undefined
  /** True while a change awaits its answer. */
  isChanging?: boolean
}

export const isWhole = ({ size, value }: KeyAnswers['value']): boolean => size === value.length / 2

export function noteOf({ shown, theirs, earlier }: OpenKey): string {
  if (shown === undefined) return ''
  if (!isWhole(shown)) return `This value is too large to edit. Its first ${bytes(shown.value.length / 2)} are shown.`
  if (earlier !== undefined) return 'This is an earlier version.'
  if (theirs?.version === 0) return 'This key has expired or was deleted since you began to edit.'
  if (theirs !== undefined)
    return shown.version === 0 ? 'This key already exists.' : 'This key has been changed since you began to edit.'
  return shown.version === 0 ? `This key does not exist.${may('write') ? ' Saving a value creates it.' : ''}` : ''
}

export function factsOf({ head, shown: edited, theirs, earlier }: OpenKey): [string, string][] {
  if (head === undefined || (earlier ?? head.version) === 0) return []
  const shown = theirs ?? edited
  const facts: [string, string][] = [
    ['Version', String(shown?.version ?? '…')],
    ['Size', shown === undefined ? '…' : bytes(shown.size)],
  ]
  if (earlier !== undefined) return facts
  const { ttlMs, session } = head
  const ends = ttlMs === undefined ? [] : [`in ${duration(ttlMs)}`]
  if (session) ends.push(`with its ${session.lease === undefined ? 'session' : 'lease'}`)
  facts.push(['Expires', ends.join(', or ') || 'never'])
  if (!session) return facts
  const name = session.name ? ` (${labelOfText(session.name)})` : ''
  const ttl = `, TTL ${duration(session.ttlMs)}`
  return [
    ...facts,
    session.lease === undefined ? ['Session', session.id + name + ttl] : ['etcd lease', session.lease + ttl],
  ]
}
