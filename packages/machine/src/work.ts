// An operator's calls, which work on any machine without its definition.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, type Index } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { ask, submit, valueOf } from './client/calls.ts'
import { CANCEL, PENDING, RETRY, type PendingWork, type WorkFilter } from './core/work/pending-work.ts'
import { decodeReply, encodeQuery, SKIP } from './core/wire.ts'
import type { Connected } from './define.ts'
import { portsOf } from './shell/ports.ts'

/**
 * Makes all members skip the entry at `index`, which exceeded a limit during replay and blocks the group. Resolves to
 * the name of the entry's command. Rejects with INVALID_ARGUMENT if that entry does not block the group.
 */
export async function skipEntry(clerk: ClerkLike, index: Index): Promise<string> {
  return (await explained(clerk, submit(portsOf(clerk), SKIP, index))) as string
}

export async function pendingWork({ clerk }: Connected, filter: WorkFilter = {}): Promise<readonly PendingWork[]> {
  const problem = problemOfFilter(filter)
  if (problem !== undefined) throw invalid(problem)
  return (await explained(clerk, ask(portsOf(clerk), PENDING, filter))) as readonly PendingWork[]
}

/** Encodes the query of `pendingWork`, for a server that asks itself. */
export const encodePendingWork = (filter: WorkFilter): Uint8Array => encodeQuery(PENDING, filter, nodeBytes)

export const decodePendingWork = (reply: Uint8Array): readonly PendingWork[] =>
  valueOf(decodeReply(reply, nodeBytes)) as unknown as readonly PendingWork[]

export const cancelWork = (db: Connected, ids: readonly string[]): Promise<number> => changeWork(db, CANCEL, ids)

export const retryWork = (db: Connected, ids: readonly string[]): Promise<number> => changeWork(db, RETRY, ids)

async function changeWork({ clerk }: Connected, command: string, ids: readonly string[]): Promise<number> {
  if (!Array.isArray(ids) || ids.some((id) => typeof id !== 'string'))
    throw invalid('ids must be an array of the ids that pendingWork lists')
  return (await explained(clerk, submit(portsOf(clerk), command, ids))) as number
}

function problemOfFilter(filter: WorkFilter): string | undefined {
  if (typeof filter !== 'object' || filter === null) return 'the filter must be an object'
  const { kind = 'timer', state = 'dead', offset = 0, limit = 0 } = filter
  if (!['timer', 'call', 'effect'].includes(kind))
    return `kind must be timer, call or effect, not ${JSON.stringify(kind)}`
  if (!['waiting', 'dead'].includes(state)) return `state must be waiting or dead, not ${JSON.stringify(state)}`
  const isCount = (value: number): boolean => (Number.isInteger(value) || value === Infinity) && value >= 0
  return isCount(offset) && isCount(limit) ? undefined : 'offset and limit must be whole numbers'
}

const invalid = (message: string): CoppiceError =>
  new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })

const isInvalid = (error: unknown): boolean => error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT'

/** A key-value store rejects a call as a malformed operation of its own, which would tell the operator nothing. */
async function explained(clerk: ClerkLike, call: Promise<unknown>): Promise<unknown> {
  try {
    return await call
  } catch (error) {
    // The machines of every release answer this query.
    const isOtherKind = isInvalid(error) && (await ask(portsOf(clerk), '$dead', undefined).then(() => false, isInvalid))
    throw isOtherKind ? invalid('this group has no user-defined state machine: name a group that has one') : error
  }
}
