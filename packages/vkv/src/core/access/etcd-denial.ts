// The scopes and prefixes that a token needs for an etcd request (PROTOCOL 10). A transaction is checked
// in both branches, because the branch that runs is known only when the transaction is applied.
import { Writer } from '@coppice/protocol'
import type { Allowed, NotAllowed } from '@coppice/replica'
import { spanOf, type KeyRange, type RequestOp, type TxnRequest } from '../wire/etcd/model.js'
import * as etcd from '../wire/etcd/requests.js'
import { writeKey } from '../wire/operation-parts.js'
import { nameDenial, namesDenial, scopeDenial, unbound } from './denials.js'

/** The maximum length, in bytes, of a range bound that `namesDenial` accepts. */
const MAX_BOUND_BYTES = 0xffff

/** Returns why the token may not make the request, or undefined if it may. */
export function etcdDenial(request: etcd.EtcdRequest, allowed: Allowed): NotAllowed | undefined {
  switch (request.kind) {
    case etcd.OP_ETCD_TXN:
    case etcd.QUERY_ETCD_TXN:
      return scopeDenial(allowed, 'a transaction', 'read', 'write') ?? txnDenial(request.txn, allowed)
    case etcd.QUERY_ETCD_PAGE:
      return rangeDenial('a range', request.range, allowed, 'read')
    case etcd.QUERY_ETCD_EVENTS:
      return rangeDenial('a watch', request.events, allowed, 'read')
    case etcd.OP_ETCD_GRANT:
    case etcd.OP_ETCD_REVOKE:
    case etcd.OP_ETCD_KEEP_ALIVE:
      return scopeDenial(allowed, 'a lease', 'lock')
    case etcd.OP_ETCD_COMPACT:
      return scopeDenial(allowed, 'a compaction', 'write') ?? unbound(allowed, 'a compaction')
    case etcd.OP_ETCD_BEGIN_IMPORT:
      return scopeDenial(allowed, 'an import', 'write') ?? unbound(allowed, 'an import')
    case etcd.OP_ETCD_ENABLE:
      return scopeDenial(allowed, 'a change', 'write', 'lock')
    case etcd.QUERY_ETCD_STATUS:
      return request.asWriter ? scopeDenial(allowed, 'a change', 'write', 'lock') : undefined
    case etcd.QUERY_ETCD_LEASE:
      if (!request.withKeys) return scopeDenial(allowed, 'a lease', 'read', 'lock')
      return scopeDenial(allowed, 'the keys of a lease', 'read') ?? unbound(allowed, 'the keys of a lease')
    case etcd.QUERY_ETCD_LEASES:
      return scopeDenial(allowed, 'the list of leases', 'read', 'lock') ?? unbound(allowed, 'the list of leases')
  }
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
  if ((put ?? deletion)!.prevKv && !allowed.read) return scopeDenial(allowed, 'prev_kv', 'read')
  if (put === undefined) return rangeDenial('a delete', deletion!, allowed, 'write')
  return (
    scopeDenial(allowed, 'put', 'write') ??
    nameDenial(allowed, 'put', put.key, 0, put.key.length) ??
    (put.imported === undefined ? undefined : unbound(allowed, 'an import'))
  )
}

function rangeDenial(what: string, range: KeyRange, allowed: Allowed, scope: 'read' | 'write'): NotAllowed | undefined {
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
