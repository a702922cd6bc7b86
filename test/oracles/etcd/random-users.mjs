// Seeded random users, roles and ranges for the differential test. It chooses who sends each request, and mixes in
// requests of the Auth service. The comments name what is left out, and why.
import assert from 'node:assert/strict'
import { seeded } from '../../kit/random.mjs'
import { b64 } from './clients.mjs'
import { KEYS } from './random-requests.mjs'

const USERS = ['ann', 'bob', 'zoë "z"']
const ROLES = ['one', 'two', 'three', '__proto__']
const ALL = b64('\0')
export const ROOT_LOGIN = { name: 'root', password: 'root password' }

export class RandomUsers {
  /** The outcomes at etcd of the requests that users other than root have sent. */
  counts = { allowed: 0, denied: 0 }
  #random
  #isOld
  #actor = 'root'
  #passwords = new Map()
  /** The end of the range that each role has for a key. etcd fails to update a second range of the same key. */
  #ends = new Map()
  #logins = 0
  #planned

  /** `etcdVersion` decides which of etcd's checks exist. */
  constructor(seed, etcdVersion) {
    this.#random = seeded(seed)
    this.#isOld = etcdVersion.localeCompare('3.5.30', 'en', { numeric: true }) < 0
    this.#planned = [
      ...ROLES.flatMap((name) => [['roleAdd', { name }], this.#grant(name), this.#grant(name)]),
      ...USERS.flatMap((name, i) => [
        this.#withPassword('userAdd', name),
        ['userGrantRole', { user: name, role: ROLES[i] }],
      ]),
    ]
  }

  /** Returns clients that send each request as the current user. Both servers must have ROOT_LOGIN. */
  async logIn(etcd, replicas) {
    const wrapAll = async (clients) => {
      const tokens = new Map([['root', (await clients[0].call('authenticate', ROOT_LOGIN)).token]])
      return clients.map((client) => this.#wrap(client, tokens, client === etcd))
    }
    return { etcd: (await wrapAll([etcd]))[0], replicas: await wrapAll(replicas) }
  }

  #wrap(client, tokens, isEtcd) {
    const call = async (name, request) => {
      const response = await client.call(name, request, name === 'authenticate' ? undefined : tokens.get(this.#actor))
      if (isEtcd && this.#actor !== 'root') this.counts[response.error === undefined ? 'allowed' : 'denied']++
      if (response.error !== undefined) return response
      if (name === 'authenticate') return { header: response.header }
      if (name === 'userDelete') this.#passwords.delete(request.name)
      if (name === 'userAdd' || name === 'userChangePassword') {
        this.#passwords.set(request.name, request.password)
        tokens.set(request.name, (await client.call('authenticate', request)).token)
        assert.ok(tokens.get(request.name), `${request.name} cannot log in`)
      }
      return response
    }
    return { call, watch: (request) => client.watch(request, tokens.get(this.#actor)) }
  }

  actAsRoot() {
    this.#actor = 'root'
  }

  /** Chooses the next user, and returns the name of a method and a request for it. */
  next(requests) {
    this.actAsRoot()
    if (this.#planned.length > 0) return this.#planned.shift()
    const isAuth = this.#random() < 0.2
    const [name, request] = isAuth ? this.#authRequest() : requests.next()
    const user = this.#pick(USERS)
    // etcd checks the token of a deleted user last, and Coppice first.
    const isKnown = this.#passwords.has(user)
    const part = isAuth && !name.endsWith('Get') ? 0.15 : 0.8
    if (this.#random() < part && isKnown && this.#isComparable(name, request)) this.#actor = user
    if (this.#actor !== 'root') orderBounds(request)
    return [name, request]
  }

  #isComparable(name, request) {
    // Older releases of etcd let every user compact, and newer ones only root.
    if (name === 'compact') return false
    if (!this.#isOld) return true
    // Releases before 3.5.30, such as Debian's, lack some of these checks.
    if (name === 'keepAlive' || name === 'leases' || (name === 'timeToLive' && request.keys)) return false
    if (name === 'watch') return request.create_request.range_end !== ALL
    const steps = name === 'txn' ? [...request.success, ...request.failure] : []
    return !steps.some(({ request_txn, request_put }) => request_txn || request_put?.prev_kv || request_put?.lease)
  }

  #authRequest() {
    const [name, role] = [this.#pick(USERS), this.#pick(ROLES)]
    const key = this.#pick(KEYS)
    const choices = [
      [20, () => this.#grant(role)],
      [15, () => ['roleRevokePermission', { role, key, range_end: this.#ends.get(`${role} ${key}`) }]],
      [14, () => ['userGrantRole', { user: name, role: this.#random() < 0.05 ? 'root' : role }]],
      [10, () => ['userRevokeRole', { name: this.#pick([name, name, 'root']), role: this.#pick([role, 'root']) }]],
      [9, () => ['roleAdd', { name: role }]],
      [2, () => ['roleDelete', { role: this.#pick([role, role, 'root']) }]],
      [5, () => this.#withPassword('userAdd', name)],
      [1, () => ['userDelete', { name: this.#pick([name, 'root']) }]],
      [2, () => this.#withPassword('userChangePassword', name)],
      [2, () => ['authenticate', { name, password: this.#pick(['wrong', this.#passwords.get(name)]) }]],
      [8, () => ['roleGet', { role }]],
      [6, () => ['userGet', { name }]],
      [6, () => [this.#pick(['userList', 'roleList', 'authEnable']), {}]],
    ]
    let dice = this.#random() * 100
    return choices.find(([weight]) => (dice -= weight) < 0)[1]()
  }

  #withPassword(method, name) {
    return [method, { name, password: `pässword: ${this.#logins++}` }]
  }

  /** The range is never empty, because only some releases of etcd refuse such a range. */
  #grant(name) {
    const key = this.#pick(KEYS)
    const later = KEYS.slice(KEYS.indexOf(key) + 1)
    const id = `${name} ${key}`
    if (!this.#ends.has(id))
      this.#ends.set(id, this.#pick([undefined, ALL, later[0], this.#pick(later), this.#pick(later)]))
    return [
      'roleGrantPermission',
      { name, perm: { permType: this.#pick([0, 1, 2, 2]), key, range_end: this.#ends.get(id) } },
    ]
  }

  #pick(list) {
    return list[Math.floor(this.#random() * list.length)]
  }
}

/**
 * Replaces the ranges that end before they begin. They hold no key, and whether etcd denies them depends on how the user's
 * keys are divided into permissions. The manual lists this difference.
 */
function orderBounds(message) {
  const { key, range_end: end } = message
  if (end !== undefined && end !== ALL && KEYS.indexOf(end) <= KEYS.indexOf(key) && KEYS.includes(end))
    Object.assign(message, { key: end, range_end: end === key ? undefined : key })
  for (const field of Object.values(message)) if (typeof field === 'object') orderBounds(field)
}
