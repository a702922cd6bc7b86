// Combines the permissions of a user's roles into the form that the state machine checks (PROTOCOL 10).
import type { Index, Permission } from '@coppice/protocol'
import type { Allowed, Asker, KeyInterval } from '../state-machine.ts'

export interface UserRights extends Asker {
  /** Undefined for the role root. */
  readonly allowed: Allowed | undefined
}

/** Sorts after all hex text. */
const UNBOUNDED = 'z'
const ALL_KEYS: readonly KeyInterval[] = [{ start: new Uint8Array(0), end: new Uint8Array(0) }]

export function rootRights(serial: Index): UserRights {
  const ranges = { read: ALL_KEYS, write: ALL_KEYS }
  return { serial, scopes: ['read', 'write', 'lock', 'admin'], ranges, allowed: undefined }
}

/** The user gets no scope, so every operation whose check does not know ranges is denied. */
export function rightsWith(serial: Index, permissions: readonly Permission[]): UserRights {
  const ranges = {
    read: unionOf(permissions.filter(({ access }) => access !== 'write')),
    write: unionOf(permissions.filter(({ access }) => access !== 'read')),
  }
  return { serial, scopes: [], ranges, allowed: { read: false, write: false, lock: false, prefixes: [], ranges } }
}

/** Whether the permission covers no key. The smallest key is a zero byte. */
export function isEmptyRange(permission: Permission): boolean {
  return endOf(permission) <= (permission.key || '00')
}

export function byKey(a: Permission, b: Permission): number {
  return a.key === b.key ? 0 : a.key < b.key ? -1 : 1
}

function endOf({ key, rangeEnd }: Permission): string {
  if (rangeEnd === '') return `${key}00`
  return rangeEnd === '00' ? UNBOUNDED : rangeEnd
}

function unionOf(permissions: Permission[]): KeyInterval[] {
  const merged: { start: string; end: string }[] = []
  for (const permission of permissions.sort(byKey)) {
    const last = merged.at(-1)
    const end = endOf(permission)
    if (last === undefined || permission.key > last.end) merged.push({ start: permission.key, end })
    else if (end > last.end) last.end = end
  }
  return merged.map(({ start, end }) => ({
    start: Uint8Array.fromHex(start),
    end: Uint8Array.fromHex(end === UNBOUNDED ? '' : end),
  }))
}
