// A group's users and roles, with the rules of etcd (PROTOCOL 10). They are replicated with the tokens. A user is known
// by the hashes of up to two tokens: one is derived from the password, and one stands for the user's certificates.
import { ROOT } from '@coppice/protocol'
import type {
  Index,
  PasswordHash,
  Permission,
  UserChange,
  UsersAnswer,
  UsersFailure,
  UsersRequest,
} from '@coppice/protocol'
import { byKey, isEmptyRange, rightsWith, rootRights, type UserRights } from './user-rights.ts'

/** The limit for all users and roles together, in characters of JSON. */
const MAX_CHARS = 8 * 2 ** 20
/** The number of recent changes whose retries are recognized. */
const REMEMBERED_CHANGES = 1_024

/** Users and roles are immutable, so a snapshot in progress can keep references to them. */
export interface User {
  readonly name: string
  /** The index of the entry that added the user. No token has the same serial number. */
  readonly serial: Index
  readonly certificateHash: string
  readonly password: PasswordHash | null
  readonly roles: readonly string[]
}

interface Role {
  readonly name: string
  /** Sorted by key. No two have the same range. */
  readonly permissions: readonly Permission[]
}

/** One part of the table in a snapshot. */
export type UsersItem =
  { readonly user: User } | { readonly role: Role } | { readonly version: Index; readonly recentIds: readonly string[] }

export type UsersQuery = Exclude<UsersRequest, { kind: 'change' }>

export class UserTable {
  /** The index of the newest entry that changed the table, or 0 if none has. */
  version: Index = 0
  #recentIds: readonly string[] = []
  #chars = 0
  readonly #users = new Map<string, User>()
  readonly #roles = new Map<string, Role>()
  readonly #bySerial = new Map<Index, User>()
  readonly #byHash = new Map<string, User>()
  /** For each role, the names of the users that have it. */
  readonly #holders = new Map<string, Set<string>>()
  /** A cache, which every change clears. */
  readonly #rights = new Map<Index, UserRights>()

  withHash(hash: string): User | undefined {
    return this.#byHash.get(hash)
  }

  nameOf(serial: Index): string | undefined {
    return this.#bySerial.get(serial)?.name
  }

  /** Returns undefined if there is no user with this serial number. */
  rightsOf(serial: Index): UserRights | undefined {
    const cached = this.#rights.get(serial)
    if (cached !== undefined) return cached
    const roles = this.#bySerial.get(serial)?.roles
    if (roles === undefined) return undefined
    const permissions = roles.flatMap((name) => this.#roles.get(name)?.permissions ?? [])
    const rights = roles.includes(ROOT) ? rootRights(serial) : rightsWith(serial, permissions)
    this.#rights.set(serial, rights)
    return rights
  }

  answer(query: UsersQuery): UsersAnswer {
    switch (query.kind) {
      case 'status':
        return { revision: this.version }
      case 'users':
        return { names: [...this.#users.keys()] }
      case 'roles':
        return { names: [...this.#roles.keys()] }
      case 'password':
        return { password: this.#users.get(query.name)?.password ?? null }
      case 'user': {
        const user = this.#users.get(query.name)
        return user === undefined ? { failure: 'userNotFound' } : { names: user.roles }
      }
      case 'role': {
        const role = this.#roles.get(query.name)
        return role === undefined ? { failure: 'roleNotFound' } : { permissions: role.permissions }
      }
    }
  }

  /** Applies the change in the log entry at `index`, unless a recent entry had the same `id`. */
  apply(id: string, change: UserChange, index: Index): UsersFailure | undefined {
    if (this.#recentIds.includes(id)) return undefined
    const failure = 'user' in change ? this.#changeUser(change, index) : this.#changeRole(change)
    if (failure !== undefined) return failure
    this.version = index
    this.#recentIds = [...this.#recentIds, id].slice(-REMEMBERED_CHANGES)
    this.#rights.clear()
    return undefined
  }

  /** Yields nothing until the first change. */
  *items(): Generator<UsersItem> {
    if (this.version > 0) yield { version: this.version, recentIds: this.#recentIds }
    for (const role of this.#roles.values()) yield { role }
    for (const user of this.#users.values()) yield { user }
  }

  load(item: UsersItem): void {
    if ('user' in item) this.#setUser(item.user.name, item.user)
    else if ('role' in item) this.#setRole(item.role.name, item.role)
    else [this.version, this.#recentIds] = [item.version, item.recentIds]
  }

  #changeUser(change: Extract<UserChange, { user: string }>, index: Index): UsersFailure | undefined {
    const name = change.user
    const user = this.#users.get(name)
    if (change.kind === 'user.add') {
      if (user !== undefined) return 'userExists'
      const { certificateHash, password } = change
      return this.#setUser(name, { name, serial: index, certificateHash, password, roles: [] })
    }
    if (user === undefined) return 'userNotFound'
    switch (change.kind) {
      case 'user.passwd':
        return this.#setUser(name, { ...user, password: change.password })
      case 'user.delete':
        return name === ROOT ? 'rootIsProtected' : this.#setUser(name, undefined)
      case 'user.grant-role':
        if (change.role !== ROOT && !this.#roles.has(change.role)) return 'roleNotFound'
        return this.#setUser(name, { ...user, roles: [...new Set([...user.roles, change.role])] })
      case 'user.revoke-role':
        if (name === ROOT && change.role === ROOT) return 'rootIsProtected'
        return this.#revokeRole(user, change.role)
    }
  }

  #changeRole(change: Exclude<UserChange, { user: string }>): UsersFailure | undefined {
    const name = change.role
    const role = this.#roles.get(name)
    if (change.kind === 'role.add') return role ? 'roleExists' : this.#setRole(name, { name, permissions: [] })
    if (change.kind === 'role.delete' && name === ROOT) return 'rootIsProtected'
    if ('permission' in change && isEmptyRange(change.permission)) return 'emptyRange'
    if (role === undefined) return 'roleNotFound'
    if (change.kind === 'role.delete') {
      for (const holder of [...(this.#holders.get(name) ?? [])]) this.#revokeRole(this.#users.get(holder)!, name)
      this.#holders.delete(name)
      return this.#setRole(name, undefined)
    }
    const { key, rangeEnd } = 'permission' in change ? change.permission : change
    const permissions = [...role.permissions]
    const at = permissions.findIndex((each) => each.key === key && each.rangeEnd === rangeEnd)
    if ('permission' in change) permissions[at < 0 ? permissions.length : at] = change.permission
    else if (at < 0) return 'permissionNotGranted'
    else permissions.splice(at, 1)
    return this.#setRole(name, { name, permissions: permissions.sort(byKey) })
  }

  #revokeRole(user: User, role: string): UsersFailure | undefined {
    if (!user.roles.includes(role)) return 'roleNotGranted'
    return this.#setUser(user.name, { ...user, roles: user.roles.filter((each) => each !== role) })
  }

  /** Adds, replaces or removes a user. Invariant: a hash belongs to at most one user. */
  #setUser(name: string, user: User | undefined): UsersFailure | undefined {
    const before = this.#users.get(name)
    if (hashesOf(user).some((hash) => (this.#byHash.get(hash) ?? before) !== before)) return 'secretInUse'
    if (!this.#set(this.#users, name, user)) return 'full'
    for (const hash of hashesOf(before)) this.#byHash.delete(hash)
    if (before !== undefined) this.#bySerial.delete(before.serial)
    for (const role of before?.roles ?? []) this.#holders.get(role)!.delete(name)
    if (user === undefined) return undefined
    for (const role of user.roles) this.#holders.set(role, (this.#holders.get(role) ?? new Set<string>()).add(name))
    for (const hash of hashesOf(user)) this.#byHash.set(hash, user)
    this.#bySerial.set(user.serial, user)
    return undefined
  }

  #setRole(name: string, role: Role | undefined): UsersFailure | undefined {
    return this.#set(this.#roles, name, role) ? undefined : 'full'
  }

  /** The size of the table and its limit, in characters of JSON. */
  get space(): { readonly used: number; readonly limit: number } {
    return { used: this.#chars, limit: MAX_CHARS }
  }

  /** Returns false, and changes nothing, if the table would exceed its limit. */
  #set<T extends User | Role>(map: Map<string, T>, name: string, value: T | undefined): boolean {
    const chars = this.#chars + charsOf(value) - charsOf(map.get(name))
    if (chars > MAX_CHARS) return false
    this.#chars = chars
    if (value === undefined) map.delete(name)
    else map.set(name, value)
    return true
  }
}

function hashesOf(user: User | undefined): string[] {
  return [user?.certificateHash, user?.password?.hash].filter((hash) => hash !== undefined)
}

function charsOf(value: User | Role | undefined): number {
  return value === undefined ? 0 : JSON.stringify(value).length
}
