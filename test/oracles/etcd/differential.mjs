// Sends the same random requests to a real etcd and to Coppice, and compares every response, error and watch event.
// Coppice's revisions have gaps and its lease IDs are random, so both are translated into those of etcd.
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { until } from '../../kit/index.mjs'
import { b64 } from './clients.mjs'
import { FAR_AHEAD, RandomRequests } from './random-requests.mjs'

const REQUESTS_PER_SEED = 250
/** etcd serves watches of the past in a loop with this period. */
const ETCD_SYNC_MS = 110
const WATCH_TIMEOUT_MS = 30_000
/** If a request has several faults, the two servers may report different ones. */
const STATE_ERRORS = /key not found|lease not found|future revision|been compacted/

/**
 * `etcd` is one client, and `replicas` has one for each replica of Coppice. Both stores must be new. With `users`
 * (random-users.mjs), random users send the requests while their roles change.
 */
export async function compareWithEtcd({ etcd, replicas, firstSeed, requests, hasLargeValues = false }, users) {
  const comparison = new Comparison(etcd, replicas, users)
  for (let seed = firstSeed; comparison.counts.requests < requests && comparison.differences.length === 0; seed++)
    await comparison.runSeed(seed, hasLargeValues)
  return { ...comparison.counts, differences: comparison.differences }
}

class Comparison {
  counts = { requests: 0, errors: 0, watches: 0, events: 0 }
  differences = []
  #etcd
  #replicas
  #users
  #seed = 0
  #known = { newest: 1, oldest: 1, compacted: 0, leases: [] }
  #revisions = new TwoWayMap()
  #leases = new TwoWayMap()
  #watches = []

  constructor(etcd, replicas, users) {
    this.#users = users
    this.#etcd = etcd
    this.#replicas = replicas
    this.#revisions.add('1', '1')
  }

  async runSeed(seed, hasLargeValues) {
    this.#seed = seed
    const random = new RandomRequests(seed, this.#known, hasLargeValues)
    for (let i = 0; i < REQUESTS_PER_SEED && this.differences.length === 0; i++) {
      const [name, request] = this.#users?.next(random) ?? random.next()
      // A compaction would cancel the watches that etcd has not served yet. Only Coppice cancels those of a user who
      // loses a permission.
      if (name === 'compact' || /(Delete|Revoke\w+|GrantPermission|Password)$/.test(name)) await this.#finishWatches()
      await (name === 'watch' ? this.#startWatch(request) : this.#call(name, request))
    }
    this.#users?.actAsRoot()
    if (this.differences.length === 0) await this.#runQueue(seed)
    const all = { key: b64('\0'), range_end: b64('\0') }
    for (const ID of new Set(this.#known.leases.splice(0))) await this.#call('revoke', { ID })
    await this.#call('deleteRange', { ...all, prev_kv: true })
    await this.#finishWatches()
  }

  /** Two candidates compete for a lock or in an election. The seed selects which, and how the first one leaves. */
  async #runQueue(seed) {
    const isElection = seed % 2 === 0
    const name = b64('queue')
    const candidates = { key: b64('queue/'), range_end: b64('queue0') }
    const join = (lease) =>
      isElection ? this.#call('campaign', { name, lease, value: b64(lease) }) : this.#call('lock', { name, lease })
    // The key of a candidate contains its lease ID, so both servers must use the same IDs.
    const leases = [String(1_000 + seed), String(-1_000 - seed)]
    await this.#call('leader', { name })
    await join(leases[0])
    for (const ID of leases) await this.#call('grant', { ID, TTL: 600 })
    const { leader, key = leader?.key } = await join(leases[0])
    const second = join(leases[1])
    for (const client of [this.#etcd, this.#replicas[0]])
      await until('the second candidate', async () => (await client.call('range', candidates)).count === '2', 30_000)
    await this.#call('range', candidates)
    const useLeaderKey = async () => {
      if (isElection) await this.#call('proclaim', { leader, value: b64('news') })
      await this.#call('leader', { name })
    }
    await useLeaderKey()
    const leave = () => (isElection ? this.#call('resign', { leader }) : this.#call('unlock', { key }))
    const exits = [leave, () => this.#call('revoke', { ID: leases[0] }), () => this.#call('deleteRange', { key })]
    await exits[seed % exits.length]()
    await second
    await useLeaderKey()
    await leave()
  }

  get #replica() {
    return this.#replicas[this.counts.requests++ % this.#replicas.length]
  }

  /** Returns the response of etcd. */
  async #call(name, request) {
    const known = this.#known
    const [theirs, ours] = await Promise.all([
      this.#etcd.call(name, request),
      this.#replica.call(name, this.#toCoppice(request)),
    ])
    if (theirs.error !== undefined) this.counts.errors++
    else if (ours.error === undefined) {
      if (Number(theirs.header.revision) > known.newest) {
        known.newest = Number(theirs.header.revision)
        this.#revisions.add(theirs.header.revision, ours.header.revision)
      }
      if (name === 'compact') known.compacted = request.revision
      if (name === 'grant') {
        known.leases.push(theirs.ID)
        this.#leases.add(theirs.ID, ours.ID)
      }
    }
    if (name !== 'txn' || ![theirs, ours].every(({ error }) => STATE_ERRORS.test(error?.message)))
      this.#expectEqual(name, request, normalized(theirs), this.#fromCoppice(ours))
    return theirs
  }

  async #startWatch(request) {
    const sides = [this.#etcd.watch(request), this.#replica.watch(this.#toCoppice(request))]
    this.#watches.push({ request, sides })
    this.counts.watches++
    await until('a watch to be created', () => sides.every(({ responses }) => responses.length > 0), WATCH_TIMEOUT_MS)
  }

  async #finishWatches() {
    if (this.#watches.length > 0) await sleep(ETCD_SYNC_MS)
    for (const { request, sides } of this.#watches.splice(0)) {
      const both = () => [normalized(summaryOf(sides[0])), this.#fromCoppice(summaryOf(sides[1]))]
      const timeoutMs = this.differences.length === 0 ? WATCH_TIMEOUT_MS : 0
      // The comparison after a timeout reports the difference.
      const seen = await until('equal events', () => isDeepStrictEqual(...both()) && both(), timeoutMs).catch(both)
      this.#expectEqual('watch', request, ...seen)
      this.counts.events += seen[0].events?.length ?? 0
      for (const side of sides) side.close()
    }
  }

  #expectEqual(name, request, etcd, coppice) {
    if (!isDeepStrictEqual(etcd, coppice)) this.differences.push({ seed: this.#seed, name, request, etcd, coppice })
  }

  #toCoppice(request) {
    const { newest } = this.#known
    const ours = (revision) => Number(this.#revisions.forward.get(String(revision)))
    return mapFields(request, (name, value) => {
      if (name === 'lease' || name === 'ID') return this.#leases.forward.get(value) ?? value
      if (!isRevision(name) || value === 0) return value
      return value <= newest ? ours(value) : ours(newest) + Math.min(FAR_AHEAD, value - newest)
    })
  }

  #fromCoppice(response) {
    const translated = mapFields(response, (name, value) => {
      if (name === 'lease' || name === 'ID') return this.#leases.backward.get(value) ?? value
      if (!isRevision(name)) return value
      return this.#revisions.backward.get(value) ?? `${value}, which is no revision of etcd`
    })
    return normalized(translated)
  }
}

function isRevision(field) {
  return field === 'rev' || field.endsWith('revision')
}

class TwoWayMap {
  forward = new Map()
  backward = new Map()

  add(theirs, ours) {
    this.forward.set(theirs, ours)
    this.backward.set(ours, theirs)
  }
}

/** The servers may batch events differently, but neither may split a revision. */
function summaryOf({ responses }) {
  const batches = responses.map(({ events }) => events).filter((events) => events !== undefined)
  return {
    control: responses.filter(({ events }) => events === undefined),
    events: batches.flat(),
    splitsRevision: batches.some((events, i) => events[0].kv.mod_revision === batches[i - 1]?.at(-1).kv.mod_revision),
  }
}

/** Drops what identifies a server, orders the unordered lists, and ignores how much of a TTL has passed. */
function normalized(response) {
  const plain = mapFields(response, (name, value) => {
    if (['cluster_id', 'member_id', 'raft_term'].includes(name)) return undefined
    return name === 'TTL' && response.grantedTTL !== undefined ? Number(value) < Number(response.grantedTTL) : value
  })
  plain.keys?.sort()
  plain.leases?.sort((a, b) => a.ID.localeCompare(b.ID))
  return plain
}

/** Replaces each scalar field. Fields that become undefined are dropped. */
function mapFields(value, map, name = '') {
  if (Array.isArray(value)) return value.map((each) => mapFields(each, map, name))
  if (typeof value !== 'object') return value === undefined ? undefined : map(name, value)
  const fields = Object.entries(value).map(([field, each]) => [field, mapFields(each, map, field)])
  return Object.fromEntries(fields.filter(([, each]) => each !== undefined))
}
