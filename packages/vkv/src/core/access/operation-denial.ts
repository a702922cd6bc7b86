// Authorizes every part of an operation (PROTOCOL 10): its keys, the locks of its guards, and each step in both
// branches of a transaction. Each function returns why the token may not run the operation, or undefined if it may.
//
// Sessions have numeric IDs, which prefixes cannot restrict, so each session belongs to the token that opened it
// (lifetimes/owners.ts).
import type { Allowed, NotAllowed } from '@coppice/replica'
import { END_REVOKED } from '../wire/changes.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { OP_COND_PUT, OP_DELETE, type ParsedOperation } from '../wire/operations/operations.ts'
import { PERMIT_SUFFIX_CHARS } from '../wire/operations/permit-names.ts'
import { eachRevokedKey } from '../wire/operations/revoke-leases.ts'
import { STEP_ENQUEUE, STEP_GET } from '../wire/operations/step-cursor.ts'
import { operandBytes, RANGE_UNCHANGED, type ParsedTxn } from '../wire/operations/txn-operations.ts'
import { queueOfOperation } from '../wire/queues/queue-operations.ts'
import { queueOfWork } from '../wire/queues/work.ts'
import { nameDenial, namesDenial, scopeDenial, unbound } from './denials.ts'

/** An increment needs the read scope too, because the reply reveals the number. */
export function incrementDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  return (
    scopeDenial(allowed, 'increment', 'write') ??
    scopeDenial(allowed, 'increment', 'read') ??
    nameDenial(allowed, 'increment', b, op.keyStart, op.keyEnd) ??
    guardsDenial(allowed, b, op.guardsAt, op.guards)
  )
}

export function expireDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  return (
    scopeDenial(allowed, 'expire', 'write') ??
    nameDenial(allowed, 'expire', b, op.keyStart, op.keyEnd) ??
    guardsDenial(allowed, b, op.guardsAt, op.guards)
  )
}

export function lockDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  return scopeDenial(allowed, 'a lock', 'lock') ?? nameDenial(allowed, 'lock', b, op.keyStart, op.keyEnd)
}

/** A permit affects its whole semaphore, so the token must cover `NAME/`, with which all of its locks begin. */
export function permitDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const end = op.keyEnd - PERMIT_SUFFIX_CHARS + 1
  return scopeDenial(allowed, 'a semaphore', 'lock') ?? nameDenial(allowed, 'semaphore', b, op.keyStart, end)
}

/** A worker reads jobs and deletes them, and holds them like locks. */
export function workDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const what = 'a worker'
  const queue = queueOfWork(b, op.keyStart)
  return (
    scopeDenial(allowed, what, 'read') ??
    scopeDenial(allowed, what, 'write') ??
    scopeDenial(allowed, what, 'lock') ??
    nameDenial(allowed, 'working on queue', queue, 0, queue.length)
  )
}

export function queueDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const queue = queueOfOperation(b, op.keyStart)
  return (
    scopeDenial(allowed, 'changing a queue', 'write') ?? nameDenial(allowed, 'changing queue', queue, 0, queue.length)
  )
}

export function sessionDenial(_op: ParsedOperation, _b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  return scopeDenial(allowed, 'a session', 'lock')
}

export function endSessionDenial(op: ParsedOperation, _b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const denial = scopeDenial(allowed, 'ending a session', 'lock')
  return denial ?? (op.why === END_REVOKED ? unbound(allowed, "revoking another client's session") : undefined)
}

/** A purge affects all keys and all watches, so it needs every right that an operation can need. */
export function purgeHistoryDenial(_op: ParsedOperation, _b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const what = 'purging the history'
  return (
    scopeDenial(allowed, what, 'write') ??
    scopeDenial(allowed, what, 'read') ??
    scopeDenial(allowed, what, 'lock') ??
    unbound(allowed, what)
  )
}

export function setQuotaDenial(_op: ParsedOperation, _b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  return scopeDenial(allowed, 'changing a quota', 'admin')
}

export function revokeLeasesDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  let denial = scopeDenial(allowed, 'revoking leases', 'write')
  eachRevokedKey(b, op.keyStart, (start, end) => (denial ??= nameDenial(allowed, 'revoking leases on', b, start, end)))
  return denial
}

export function writeDenial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  const what = op.kind === OP_DELETE ? 'delete' : 'put'
  // Some writes also need the read scope: a failed condition returns the current value, and a repeated update returns
  // the value that the first attempt wrote.
  const reads = op.kind === OP_COND_PUT || op.ifVersion >= 0 || (op.onceEnd > op.onceStart && op.anyValue)
  return (
    scopeDenial(allowed, what, 'write') ??
    (reads ? scopeDenial(allowed, `a conditional ${what}`, 'read') : undefined) ??
    nameDenial(allowed, what, b, op.keyStart, op.keyEnd) ??
    guardsDenial(allowed, b, op.guardsAt, op.guards)
  )
}

/**
 * Authorizes the guards (the locks that a write requires to be held) that are encoded at offset `at`. Guards need
 * authorization because each one reveals the state of a lock.
 */
export function guardsDenial(allowed: Allowed, b: Uint8Array, at: number, guards: number): NotAllowed | undefined {
  for (let i = 0; i < guards; i++) {
    const end = at + 2 + readU16(b, at)
    const denial = nameDenial(allowed, 'guard by lock', b, at + 2, end)
    if (denial !== undefined) return denial
    at = end + 8
  }
  return undefined
}

export function txnDenial({ txn }: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  // A scope is needed even if the transaction only checks locks or is empty.
  const denial = scopeDenial(allowed, 'a transaction', 'read', 'write')
  return (
    denial ??
    guardsDenial(allowed, b, txn.guardsAt, txn.guards) ??
    comparisonsDenial(txn, b, allowed) ??
    stepsDenial(txn, 'success', b, allowed) ??
    stepsDenial(txn, 'failure', b, allowed)
  )
}

/** A merge needs the read scope too, because the reply reveals the stored value. */
export function mergeDenial(
  { merge: { guards, guardsAt, edits } }: ParsedOperation,
  b: Uint8Array,
  allowed: Allowed,
): NotAllowed | undefined {
  const denial = scopeDenial(allowed, 'a merge', 'write') ?? scopeDenial(allowed, 'a merge', 'read')
  if (denial !== undefined) return denial
  for (const { keyStart, keyEnd } of edits) {
    const ofKey = nameDenial(allowed, 'merge', b, keyStart, keyEnd)
    if (ofKey !== undefined) return ofKey
  }
  return guardsDenial(allowed, b, guardsAt, guards)
}

/** A range deletion needs the read scope too, because the reply reveals the last key visited. */
export function deleteRangeDenial(
  { deleteRange: { guards, guardsAt, boundsAt } }: ParsedOperation,
  b: Uint8Array,
  allowed: Allowed,
): NotAllowed | undefined {
  const what = 'deleting a range'
  const denial = scopeDenial(allowed, what, 'write') ?? scopeDenial(allowed, what, 'read')
  return denial ?? namesDenial(what, b, boundsAt, allowed) ?? guardsDenial(allowed, b, guardsAt, guards)
}

function comparisonsDenial(txn: ParsedTxn, b: Uint8Array, allowed: Allowed): NotAllowed | undefined {
  let at = txn.comparisonsAt
  for (let i = 1; i <= txn.comparisons; i++) {
    const afterKey = at + 3 + readU16(b, at + 1)
    const what = `condition ${i} of a transaction`
    if (b[at] === RANGE_UNCHANGED) {
      const ofRange = scopeDenial(allowed, what, 'read') ?? namesDenial(`${what}, on the range`, b, at + 1, allowed)
      if (ofRange !== undefined) return ofRange
      at = afterKey + operandBytes(RANGE_UNCHANGED, b, afterKey)
      continue
    }
    const denial = scopeDenial(allowed, what, 'read') ?? nameDenial(allowed, `${what}, on`, b, at + 3, afterKey)
    if (denial !== undefined) return denial
    at = afterKey + operandBytes(b[at]!, b, afterKey)
  }
  return undefined
}

/** Both branches are authorized, because the one that runs is not known until the transaction is applied. */
function stepsDenial(
  txn: ParsedTxn,
  branch: 'success' | 'failure',
  b: Uint8Array,
  allowed: Allowed,
): NotAllowed | undefined {
  const steps = txn.stepsOf(branch)
  for (let i = 1; steps.nextOfAny(b); i++) {
    const isOfJob = steps.kind >= STEP_ENQUEUE
    const what = `step ${i} of a transaction${branch === 'failure' ? "'s else" : ''}`
    const denial =
      scopeDenial(allowed, what, steps.kind === STEP_GET ? 'read' : 'write') ??
      (steps.by === undefined ? undefined : scopeDenial(allowed, what, 'read')) ??
      nameDenial(
        allowed,
        `${what}, on${isOfJob ? ' queue' : ''}`,
        b,
        steps.keyStart,
        isOfJob ? b.indexOf(0, steps.keyStart) : steps.keyEnd,
      )
    if (denial !== undefined) return denial
  }
  return undefined
}
