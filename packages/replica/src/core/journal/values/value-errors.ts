// The errors with which a read of a large value fails (PROTOCOL 7 V3).
import type { BytesPort, NodeId } from '@coppice/protocol'
import type { ValueRef } from './packing.js'
import type { NamedValue } from './ports.js'

/** @internal Thrown by a read that cannot pause. Its caller loads the value, and starts again. */
export class ValueNotLoaded extends Error {
  readonly value: NamedValue

  constructor(value: NamedValue) {
    super(`the value at byte ${value.address} of the value files is damaged or not in memory`)
    this.value = value
  }
}

/** Thrown by a read that cannot ask other replicas. */
export class DamagedValueError extends Error {
  readonly value: ValueRef | NamedValue

  constructor(value: ValueRef | NamedValue) {
    super(`the value at byte ${value.address} of the value files is damaged or missing`)
    this.value = value
  }
}

export function lostValueMessage({ key }: NamedValue, bytes: BytesPort): string {
  const name = JSON.stringify(bytes.utf8(key, 0, key.length))
  return `the value of the key ${name} is damaged, and no other server could supply it`
}

/** A value that one of these servers may have must not be given up. */
export function upgradeAdvice(olderPeers: readonly NodeId[]): string | undefined {
  if (olderPeers.length === 0) return undefined
  return `upgrade ${olderPeers.join(', ')} to repair the damage, because releases before 0.7.0 cannot send their copies`
}

/** The error for a client whose request needs a lost value. */
export function lostValueRefusal(value: NamedValue, bytes: BytesPort, olderPeers: readonly NodeId[]): string {
  return `${lostValueMessage(value, bytes)}: ${upgradeAdvice(olderPeers) ?? 'put or delete its key'}`
}
