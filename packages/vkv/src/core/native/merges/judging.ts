// The inputs, results and checks that are shared by the current and the legacy evaluation of a merge's edits. An
// evaluation changes nothing. It must never throw because of a user's data, because it runs at every replica on a log
// entry that is already durable.
import {
  type Chars,
  isOwnMergeError,
  MergeError,
  type Json,
  type MergeAnswer,
  type MergeProblem,
} from '@coppice/mergeable/core'
import type { BytesPort, Index } from '@coppice/protocol'
import type { KeyInfo, MergeTable, VersionStep } from '../../store/merge-table.ts'
import type { ParsedEdit } from '../../wire/operations/merge-operations.ts'
import type { SentAnswer } from '../../wire/replies/merge-reply.ts'
import type { MergeRegistry } from './registry.ts'
import type { Utf8Text } from './utf8-text.ts'
import { readJson } from '@coppice/mergeable/internal/helpers'

/** An edit together with the state that it is evaluated against. */
export interface Case {
  readonly edit: ParsedEdit
  readonly key: Uint8Array
  /** The index of the entry. */
  readonly index: Index
  /** The key's version, or 0 if it is missing. */
  readonly version: Index
  /** The key's stored text. It is empty unless the key has a mergeable value. */
  readonly text: string
  /**
   * The key's stored text, as an object that decodes only the parts that are read. The key must have a mergeable value.
   */
  readonly value: Utf8Text
  /** `value`, if it has been read. */
  readonly valueIfRead: Utf8Text | undefined
  /** Undefined if the key is missing or has an ordinary value. */
  readonly info: KeyInfo | undefined
  /** The working copy that sends the edit, by the checksum of its id. */
  readonly sender: { readonly id: number; readonly merges: number } | undefined
  /** Decodes a range of the operation. */
  decode(start: number, end: number): string
}

export interface Context {
  readonly registry: MergeRegistry
  readonly table: MergeTable
  readonly bytes: BytesPort
}

/** An edit that can be applied. */
export interface Accepted {
  /** Undefined if the edit leaves the key as it is. */
  readonly write:
    | (Omit<KeyInfo, 'past' | 'born'> & { readonly text: string | Utf8Text; readonly step?: VersionStep | undefined })
    | undefined
  /** The fields of the answer that describe the merged value. */
  readonly details: Pick<Extract<SentAnswer, { ok: true }>, 'value' | 'long' | 'delta' | 'patch' | 'partial'>
}

export type Verdict = Accepted | MergeAnswer

/** The maximum length, in characters, of a validation rule's rejection message. Longer messages are truncated. */
const MAX_REFUSAL_CHARS = 1_000
/** The maximum nesting depth of arrays and objects in a value. Every platform has enough stack for this depth. */
const MAX_DEPTH = 400
const QUOTE = 0x22
const BACKSLASH = 0x5c

/** Runs an evaluation, and turns its errors into answers. */
export function answering(evaluate: () => Verdict): Verdict {
  try {
    return evaluate()
  } catch (error) {
    // Use a fixed message for an error from a custom type or rule. The error's own message can differ between
    // platforms, and all replicas must give the same reply.
    if (!isOwnMergeError(error)) return { conflict: problem('INVALID_VALUE', 'the type or the rule has failed') }
    if (error.code === 'TOO_LARGE') return { tooLarge: true }
    const { code, message, path, conflict } = error
    return { conflict: { ...problem(code, message), path, ...(conflict === undefined ? {} : { sides: conflict }) } }
  }
}

function problem(code: MergeProblem['code'], message: string): MergeProblem {
  return { code, message, path: [] }
}

/**
 * Whether the key was deleted after the version that the edit started from. The deletion wins over the edit, even if
 * the key has been created again.
 */
export function wasDeleted({ edit: { lcaVersion }, version, info }: Case): boolean {
  return version === 0 ? lcaVersion !== 0 : lcaVersion > 0 && lcaVersion < info!.born
}

/** Refuses the edit of a working copy that knows fewer of its own merges than the key does, as a restored one does. */
export function refusalOfSender({ table }: Context, { key, sender }: Case): MergeAnswer | undefined {
  if (sender === undefined || table.mergesOf(key, sender.id) <= sender.merges) return undefined
  return { conflict: problem('DUPLICATE_SENDER', 'a duplicate of this working copy has merged edits') }
}

/** The name of the rule that applies to the edit, or an empty string. */
export function ruleOf({ edit, info, decode }: Case): string {
  return decode(edit.ruleStart, edit.ruleEnd) || (info?.rule ?? '')
}

/**
 * Runs the edit's validation rule on the merged text `next`. Returns the rule's rejection message, or undefined if the
 * text is accepted. `view` converts a stored text into the value that the rule receives.
 */
export function refusalOf(
  { registry }: Context,
  at: Case,
  next: Chars,
  view: (text: string) => unknown,
): string | undefined {
  const name = ruleOf(at)
  if (name === '') return undefined
  const rule = registry.ruleOf(name)
  if (rule === undefined) return `the store has no rule ${name}`
  const key = at.decode(at.edit.keyStart, at.edit.keyEnd)
  const why: unknown = rule.judge({
    key,
    value: view(next.slice(0, next.length)),
    before: at.version === 0 ? undefined : view(at.text),
  })
  return why === undefined ? undefined : String(why).slice(0, MAX_REFUSAL_CHARS)
}

/**
 * Parses JSON from a client. For invalid JSON it throws a MergeError with the fixed `message`, because the parser's own
 * messages differ between platforms.
 */
export function parseJson(text: string, message: string): Json {
  if (isTooDeep(text)) throw new MergeError('TOO_LARGE', `a value can be nested at most ${MAX_DEPTH} levels deep`)
  try {
    return readJson(text)
  } catch {
    throw new MergeError('INVALID_VALUE', message)
  }
}

function isTooDeep(text: string): boolean {
  let depth = 0
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code === QUOTE) {
      for (i++; i < text.length && text.charCodeAt(i) !== QUOTE; i++) if (text.charCodeAt(i) === BACKSLASH) i++
    } else if (code === 0x5b || code === 0x7b) depth++
    else if (code === 0x5d || code === 0x7d) depth--
    if (depth > MAX_DEPTH) return true
  }
  return false
}
