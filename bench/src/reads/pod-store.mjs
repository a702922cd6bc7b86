// A store of pods in 100 namespaces, and the ways to read it. Each read checks the number of its results.
import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { whole } from '../base/markdown.ts'
import { shared, together } from '../base/calls.mjs'
import { decode, endOf } from '../fleet/grpc-client.mjs'
import { PATIENCE_MS, until } from '../harness/kit.ts'

const NAMESPACES = 100
const PUTS_PER_TXN = 20
const CALLERS = 32
/** A prime, so that the overwritten keys are spread evenly over the namespaces. */
const STRIDE = 7_919
// The fields of RangeRequest.
const [LIMIT, REVISION, KEYS_ONLY, COUNT_ONLY] = [3, 4, 8, 9]
const NEWEST_FIRST = { 5: 2, 6: 3 }

const prefixOf = (n) => `/pods/ns-${n % NAMESPACES}/`
const keyOf = (n) => `${prefixOf(n)}pod-${n}`
const rangeOf = (prefix) => ({ 1: prefix, 2: endOf(prefix) })
const revisionOf = (response) => decode(response[1][0])[3][0]
const ALL = rangeOf('/pods/')

export const DELETE_ROW = 'delete a namespace, with prev_kv'
const WARM_UP_DELETES = 10

export function loadsOf(keys) {
  const changes = keys / 10
  return {
    [`${whole(keys / 10)} random gets`]: (store) => store.gets(keys / 10, 0),
    [`${whole(keys / 50)} random gets of the past`]: (store) => store.gets(keys / 50, store.past),
    'list all, pages of 500': (store) => store.list({ [LIMIT]: 500 }),
    'list all, pages of 10,000': (store) => store.list({ [LIMIT]: 10_000 }),
    'list all, one reply': (store) => store.list({}),
    'list the past, pages of 500': (store) => store.list({ [LIMIT]: 500, [REVISION]: store.past }),
    'list all keys, one reply': (store) => store.list({ [KEYS_ONLY]: 1 }),
    'list one namespace, 50 times': (store) =>
      shared(50, 4, () => store.read(rangeOf(prefixOf(50)), keys / NAMESPACES)),
    'count all, 50 times': (store) => shared(50, 1, () => store.count()),
    'the 10 newest of all': (store) => store.read({ ...ALL, ...NEWEST_FIRST, [LIMIT]: 10 }, 10),
    [`a watch replays ${whole(changes)} changes`]: (store) => store.replay(ALL, changes),
    '100 watches replay a namespace each': (store) =>
      together(NAMESPACES, (n) => store.replay(rangeOf(prefixOf(n)), changes / NAMESPACES)),
    [DELETE_ROW]: (store) => store.deleteNamespace(),
  }
}

export class PodStore {
  /** The revision before any key was overwritten. */
  past = 0
  #members
  #client
  #keys
  #deleted = 0

  /** `members` has a client for each member. The loads use the second. */
  constructor(members, keys) {
    this.#members = members
    this.#client = members[1]
    this.#keys = keys
  }

  async fill(bytes) {
    const putOf = (n) => ({ 1: keyOf(n % this.#keys), 2: randomBytes(bytes) })
    const write = (method, request) => until('a write', () => this.#client.call(method, request), PATIENCE_MS)
    await shared(this.#keys / PUTS_PER_TXN, CALLERS / 2, (txn) =>
      write('KV/Txn', { 2: Array.from({ length: PUTS_PER_TXN }, (_, i) => ({ 2: putOf(txn * PUTS_PER_TXN + i) })) }),
    )
    this.past = revisionOf(await this.#range({ 1: keyOf(0) }))
    await shared(this.#keys / 10, CALLERS, (n) => write('KV/Put', putOf(n * STRIDE)))
  }

  async read(request, expected) {
    assert.equal((await this.#range(request))[2]?.length, expected)
  }

  gets(count, revision) {
    return shared(count, CALLERS, () => this.read({ 1: keyOf(randomInt(this.#keys)), [REVISION]: revision }, 1))
  }

  /** Like Kubernetes, it reads all pages at the revision of the first. */
  async list(options) {
    const request = { ...ALL, ...options }
    let listed = 0
    for (let hasMore = true; hasMore;) {
      const page = await this.#range(request)
      listed += page[2].length
      hasMore = page[3]?.[0] === 1
      request[1] = `${decode(page[2].at(-1))[1][0]}\0`
      request[REVISION] ??= revisionOf(page)
    }
    assert.equal(listed, this.#keys)
  }

  async count() {
    assert.equal((await this.#range({ ...ALL, [COUNT_ONLY]: 1 }))[4][0], this.#keys)
  }

  /** Watches from the past on, with the previous values. */
  replay(range, expected) {
    let received = 0
    return this.#client.watch({ ...range, 3: this.past + 1, 6: 1 }, (events) => {
      received += events.length
      return received >= expected
    })
  }

  /** A delete runs on every member, whereas the reads have warmed the files and the code of only one. */
  async warmUpDeletes() {
    for (const member of this.#members)
      await shared(NAMESPACES, 4, (n) => member.call('KV/Range', rangeOf(prefixOf(n))))
    for (let n = 0; n < WARM_UP_DELETES; n++) await this.deleteNamespace()
  }

  async deleteNamespace() {
    const response = await this.#client.call('KV/DeleteRange', { ...rangeOf(prefixOf(this.#deleted++)), 3: 1 })
    assert.equal(response[3]?.length, this.#keys / NAMESPACES)
  }

  #range(request) {
    return this.#client.call('KV/Range', request)
  }
}
