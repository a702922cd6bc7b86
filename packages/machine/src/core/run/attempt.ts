// One run of user code in a transaction. The run either yields a commit or fails; it never changes the state itself.
import type { AnyDefinition } from '../definition.ts'
import { failureOf, legacyFailureOf, textOf } from '../failure.ts'
import { LegacyDraft } from '../replay/drafts/draft.ts'
import type { MachinePorts } from '../ports.ts'
import type { Root } from '../root.ts'
import { Commit, type AliasRule } from '../state/commit.ts'
import type { Transaction } from '../state/transaction.ts'
import type { Outcome, Task, TaskScope } from '../task.ts'
import { failedReply } from '../wire.ts'

/** Errors with these names are programming errors, and are logged with their stack traces. */
const MISTAKES: ReadonlySet<string> = new Set(['ForbiddenError', 'NoDataError'])
/**
 * The default error code for each of Coppice's own error types, used when an error has no more specific code. Older log
 * formats stored no code.
 */
const DEFAULT_CODES: ReadonlyMap<string, string> = new Map([
  ['NoDataError', 'NOT_DATA'],
  ['StateError', 'UNSUPPORTED_USE'],
])
/**
 * The maximum message length for errors that the JavaScript engine throws. The primary records each such error in the
 * log, possibly for every entry of a batch, so the message must be short.
 */
const MAX_ENGINE_MESSAGE_LENGTH = 150

/**
 * Returns the root of the state as a mutable view for user code. For entries before log format 5, also returns
 * `legacy`, the wrapper that reproduces the old behavior.
 */
export function openRoot(transaction: Transaction, { rules }: TaskScope): { root: Root; legacy?: LegacyDraft } {
  if (rules.hasExactState) return { root: transaction.root.view as Root }
  const legacy = new LegacyDraft()
  return { root: legacy.wrap(transaction.root.view) as Root, legacy }
}

/** Entries that every replica runs were written when copying was the default, and must replay in that way. */
export const aliasRuleOf = (aliases: AnyDefinition['aliases'], { rules }: TaskScope): AliasRule =>
  aliases ?? (rules.records === 'outcomes' ? 'reject' : 'copy')

/** Validates the transaction's changes. Returns undefined if there are none. */
export function commitOf(
  transaction: Transaction,
  scope: TaskScope,
  aliases: AnyDefinition['aliases'],
  legacy?: LegacyDraft,
): Commit | undefined {
  scope.beginStoring?.()
  legacy?.finish()
  // Entries that every replica runs must replay as they first ran, when such a write was dropped.
  if (scope.rules.records === 'outcomes') transaction.detectBypasses()
  const commit =
    legacy === undefined ? new Commit(transaction, true, aliasRuleOf(aliases, scope)) : new Commit(transaction, false)
  return transaction.root.isDirty ? commit : undefined
}

/**
 * Builds the outcome of a task that has thrown: the error reply and, for a programming error, a message for the
 * server's log.
 */
export function failed(
  thrown: unknown,
  { name, index }: Pick<Task, 'name' | 'index'>,
  scope: TaskScope,
  { bytes, guard }: MachinePorts,
): Outcome {
  const isLocal = guard.isEngineError(thrown)
  const { describesFailures } = scope.rules
  let failure = describesFailures || index === undefined ? failureOf(thrown, bytes) : legacyFailureOf(thrown)
  const isMistake = isLocal || MISTAKES.has(failure.name)
  if (describesFailures) {
    failure = { ...failure, code: failure.code ?? DEFAULT_CODES.get(failure.name) }
    if ((isMistake || failure.name === 'StateError') && !failure.message.includes(name.slice(0, 100)))
      failure = { ...failure, message: `${name.slice(0, 100)}: ${failure.message}` }
    if (isLocal) {
      const message = textOf({ message: failure.message.slice(0, MAX_ENGINE_MESSAGE_LENGTH) }, 'message')!
      failure = { name: failure.name.slice(0, 20), message, code: undefined }
    }
  }
  const subject = index === undefined ? name : `${name}, entry ${index}`
  const report = isMistake ? `${subject}: ${textOf(thrown, 'stack') ?? failure.message}` : undefined
  return {
    reply: failedReply(failure, bytes),
    isLocal,
    mayHaveOverflowed: isLocal && failure.name === 'RangeError',
    report,
  }
}
