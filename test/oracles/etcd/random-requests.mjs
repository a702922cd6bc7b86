// Seeded random requests for the differential test, with the revisions and lease IDs of the real etcd.
// The comments name the few requests that are left out, and why.
import { b64 } from './clients.mjs'

/** Added to the newest revision, this gives one that neither server has reached. */
export const FAR_AHEAD = 1_000_000

export const KEYS = ['\0', '\0\0', 'a', 'a/1', 'a/2', 'a/\xff', 'a0', 'b', 'b\0', 'c', '\xff\xff'].map(b64)
const VALUES = ['', 'x', 'y', 'z', '\0\xff', 'long'.repeat(40)].map(b64)
const LARGE_VALUES = ['', 'x', ...['a', 'b', 'c'].map((last) => last.padStart(600, 'x')), 'y'.repeat(20_000)].map(b64)
const ALL = b64('\0')

export class RandomRequests {
  #values
  #state
  #known

  /** `known` has etcd's `newest` and `compacted` revision, the `oldest` one worth asking for, and the granted `leases`. */
  constructor(seed, known, hasLargeValues = false) {
    this.#values = hasLargeValues ? LARGE_VALUES : VALUES
    this.#state = Math.imul(seed, 0x9e3779b1) | 1
    this.#known = known
  }

  /** Returns the name of a method and a request for it. */
  next() {
    const choices = [
      [22, 'range', () => this.#range()],
      [24, 'put', () => this.#put()],
      [6, 'deleteRange', () => this.#deleteRange()],
      [30, 'txn', () => this.#txn(0, { deletes: false })],
      [
        4,
        'grant',
        () => ({ TTL: 600 + this.#below(100), ID: this.#pick(['0', '0', '7', '-5', '9223372036854775807']) }),
      ],
      [2, 'revoke', () => ({ ID: this.#lease() })],
      [3, 'timeToLive', () => ({ ID: this.#lease(), keys: this.#chance(0.7) })],
      [1, 'keepAlive', () => ({ ID: this.#lease() })],
      [1, 'leases', () => ({})],
      [1, 'compact', () => ({ revision: this.#chance(0.1) ? this.#future() : this.#past(), physical: true })],
      [6, 'watch', () => ({ create_request: this.#watch() })],
    ]
    let dice = this.#below(100)
    const [, name, make] = choices.find(([weight]) => (dice -= weight) < 0)
    return [name, make()]
  }

  #range() {
    const range = this.#with(this.#span(), {
      limit: [0.35, () => this.#below(6) - 1],
      revision: [0.25, () => (this.#chance(0.05) ? this.#future() : this.#past())],
      sort_order: [0.4, () => this.#below(3)],
      sort_target: [0.4, () => this.#below(5)],
      keys_only: [0.15, () => true],
      count_only: [0.1, () => true],
      serializable: [0.1, () => true],
      min_mod_revision: [0.08, () => this.#past()],
      max_mod_revision: [0.08, () => this.#past()],
      min_create_revision: [0.08, () => this.#past()],
      max_create_revision: [0.08, () => this.#past()],
    })
    // With a sort target but no order, etcd applies the limit before it sorts. The manual lists this difference.
    if (range.limit > 0 && range.sort_target > 0) range.sort_order ||= 1
    return range
  }

  #put() {
    const flags = { prev_kv: [0.4, () => true], ignore_value: [0.1, () => true], ignore_lease: [0.1, () => true] }
    const put = this.#with({ key: this.#key() }, flags)
    return this.#with(put, {
      value: [put.ignore_value ? 0.03 : 1, () => this.#pick(this.#values)],
      lease: [put.ignore_lease ? 0.03 : 0.3, () => this.#lease()],
    })
  }

  #deleteRange() {
    return this.#with(this.#span(), { prev_kv: [0.5, () => true] })
  }

  #compare() {
    const target = this.#below(5)
    const operands = [
      () => ({ version: this.#below(4) }),
      () => ({ create_revision: this.#chance(0.4) ? 0 : this.#past() }),
      () => ({ mod_revision: this.#chance(0.3) ? 0 : this.#past() }),
      () => ({ value: this.#pick(this.#values) }),
      () => ({ lease: this.#chance(0.5) ? '0' : this.#lease() }),
    ]
    // Generated lease IDs differ between the servers, so only their equality can be compared.
    const result = target === 4 ? this.#pick([0, 3]) : this.#below(4)
    return { ...this.#span(), target, result, ...operands[target]() }
  }

  #txn(depth, earlier) {
    const step = () => {
      const kind = this.#below(depth < 2 ? 10 : 8)
      if (kind < 3) return { request_range: this.#range() }
      if (kind >= 8) return { request_txn: this.#txn(depth + 1, earlier) }
      if (kind === 7) {
        earlier.deletes = true
        return { request_delete_range: this.#deleteRange() }
      }
      const put = this.#put()
      // etcd 3.4 crashes on a put that keeps the value or the lease of a key which the same transaction has deleted.
      return { request_put: earlier.deletes ? { ...put, ignore_value: false, ignore_lease: false } : put }
    }
    const some = (most, make) => Array.from({ length: this.#below(most + 1) }, make)
    return { compare: some(2, () => this.#compare()), success: some(3, step), failure: some(2, step) }
  }

  #watch() {
    const { newest, compacted } = this.#known
    const start = this.#pick([0, 0, this.#past(), this.#past(), this.#past(), newest + 1, this.#future()])
    return this.#with(this.#span(), {
      // At the compacted revision itself, etcd has already dropped deletes and previous values.
      start_revision: [start === compacted ? 0 : 1, () => start],
      prev_kv: [0.6, () => true],
      filters: [0.3, () => [this.#below(2)]],
      watch_id: [0.2, () => 7],
    })
  }

  #span() {
    const ends = [undefined, undefined, undefined, this.#pick(KEYS), this.#pick(KEYS), ALL]
    return this.#chance(0.2)
      ? { key: b64('a/'), range_end: b64('a0') }
      : { key: this.#key(), range_end: this.#pick(ends) }
  }

  #key() {
    return this.#chance(0.005) ? '' : this.#pick(KEYS)
  }

  #lease() {
    return this.#chance(0.05) ? '987654321' : (this.#pick(this.#known.leases) ?? '0')
  }

  #past() {
    const { newest, oldest } = this.#known
    return Math.max(oldest, newest - this.#below(this.#chance(0.7) ? 6 : 40))
  }

  #future() {
    return this.#known.newest + FAR_AHEAD
  }

  /** Adds each optional field with its probability. */
  #with(fields, optional) {
    for (const [name, [probability, make]] of Object.entries(optional))
      if (this.#chance(probability)) fields[name] = make()
    return fields
  }

  #pick(list) {
    return list[this.#below(list.length)]
  }

  #chance(probability) {
    return this.#below(1_000) < probability * 1_000
  }

  /** xorshift32. */
  #below(bound) {
    this.#state ^= this.#state << 13
    this.#state ^= this.#state >>> 17
    this.#state ^= this.#state << 5
    return Math.floor(((this.#state >>> 0) / 2 ** 32) * bound)
  }
}
