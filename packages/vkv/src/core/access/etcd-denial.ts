// The permissions that a token or a user needs for an etcd request (PROTOCOL 10). A transaction is checked in both
// branches, because the branch that runs is known only when the transaction is applied. The rules that depend on the
// state of a lease are in etcd/lease-access.ts.
import { EMPTY_BYTES, Writer } from '@coppice/protocol'
import type { Allowed, NotAllowed } from '@coppice/replica'
import { spanOf, type KeyRange, type RequestOp, type TxnRequest } from '../wire/etcd/model.ts'
import * as etcd from '../wire/etcd/requests.ts'
import { writeKey } from '../wire/operation-parts.ts'
import { nameDenial, namesDenial, roleDenial, scopeDenial, unbound } from './denials.ts'

/** The maximum length, in bytes, of a range bound that `namesDenial` accepts. */
const MAX_BOUND_BYTES = 0xffff
const ALL_KEYS: KeyRange = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }

/** Returns why the token may not make the request, or undefined if it may. */
export function etcdDenial(request: etcd.EtcdRequest, allowed: Allowed): NotAllowed | undefined {
  switch (request.kind) {
    case etcd.OP_ETCD_TXN:
    case etcd.QUERY_ETCD_TXN:
      return tokenDenial(allowed, 'a transaction', 'read', 'write') ?? txnDenial(request.txn, allowed)
    case etcd.QUERY_ETCD_PAGE:
      return rangeDenial('a range', request.range, allowed, 'read')
    case etcd.QUERY_ETCD_EVENTS:
      return rangeDenial('a watch', request.events, allowed, 'read')
    case etcd.OP_ETCD_GRANT:
    case etcd.OP_ETCD_REVOKE:
    case etcd.OP_ETCD_KEEP_ALIVE:
      return tokenDenial(allowed, 'a lease', 'lock')
    case etcd.OP_ETCD_COMPACT:
      return allKeysDenial('a compaction', allowed)
    case etcd.OP_ETCD_BEGIN_IMPORT:
      return allKeysDenial('an import', allowed)
    case etcd.OP_ETCD_ENABLE:
      return tokenDenial(allowed, 'a change', 'write', 'lock')
    case etcd.QUERY_ETCD_STATUS:
      return request.asWriter ? tokenDenial(allowed, 'a change', 'write', 'lock') : undefined
    case etcd.QUERY_ETCD_LEASE:
    case etcd.QUERY_ETCD_LEASES:
      return tokenDenial(allowed, 'a lease', 'read', 'lock')
  }
}

/** Requires one of the scopes from a token. A user needs permissions only for keys. */
const tokenDenial: typeof scopeDenial = (allowed, what, ...scopes) =>
  allowed.ranges === undefined ? scopeDenial(allowed, what, ...scopes) : undefined

function allKeysDenial(what: string, allowed: Allowed): NotAllowed | undefined {
  return tokenDenial(allowed, what, 'write') ?? unbound(allowed, what) ?? rangeDenial(what, ALL_KEYS, allowed, 'write')
}

function txnDenial({ compare, success, failure }: TxnRequest, allowed: Allowed): NotAllowed | undefined {
  let denial: NotAllowed | undefined
  for (const each of compare) denial ??= rangeDenial('a comparison', each, allowed, 'read')
  for (const step of [...success, ...failure]) denial ??= stepDenial(step, allowed)
  return denial
}

function stepDenial(step: RequestOp, allowed: Allowed): NotAllowed | undefined {
  const { requestRange, requestPut: put, requestDeleteRange: deletion, requestTxn } = step
  if (requestRange !== undefined) return rangeDenial('a range', requestRange, allowed, 'read')
  if (requestTxn !== undefined) return txnDenial(requestTxn, allowed)
  const range = put === undefined ? deletion! : { key: put.key, rangeEnd: EMPTY_BYTES }
  return (
    rangeDenial(put === undefined ? 'a delete' : 'a put', range, allowed, 'write') ??
    ((put ?? deletion)!.prevKv ? rangeDenial('prev_kv', range, allowed, 'read') : undefined) ??
    (put?.imported === undefined ? undefined : allKeysDenial('an import', allowed))
  )
}

function rangeDenial(what: string, range: KeyRange, allowed: Allowed, scope: 'read' | 'write'): NotAllowed | undefined {
  if (allowed.ranges !== undefined) return roleDenial(allowed.ranges, what, spanOf(range), scope)
  const denial = scopeDenial(allowed, what, scope)
  if (denial !== undefined || allowed.prefixes.length === 0) return denial
  const { start, end, single } = spanOf(range)
  if (single) return nameDenial(allowed, `${what} of`, start, 0, start.length)
  if (Math.max(start.length, end.length) > MAX_BOUND_BYTES) return unbound(allowed, what)
  const bounds = new Writer(4 + start.length + end.length)
  writeKey(bounds, start)
  writeKey(bounds, end)
  return namesDenial(what, bounds.buffer, 0, allowed)
}
