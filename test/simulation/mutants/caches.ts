// Mutants of the client cache (PROTOCOL 9).
import type { Mutant } from './mutant.ts'

export const CACHE_MUTANTS: readonly Mutant[] = [
  {
    name: 'write beside a lease',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/src/core/store/cache-leases.ts',
        find: 'if (waitMs < 0) {',
        replace: 'if (true) {',
      },
      {
        file: 'vkv/src/core/store/cache-leases.ts',
        find: 'changes.change(STREAM_CACHES, LEASE_REVOKED, topic, 0, ID_BYTES, b, keyStart, keyEnd)',
        replace: '',
      },
    ],
    scenario: 'cached-key-is-written',
    seeds: 2,
  },
  {
    name: 'full cache keeps a value that it has read without a lease',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/src/client/cache/cache.ts',
        find: 'return this.#kv.get(key, options)',
        replace: `return this.#kv.get(key, options).then((text) => {
          this.#remember(name, { index: 0, found: {}, text, until: Infinity, lastRead: this.#reads })
          return text
        })`,
      },
    ],
    scenario: 'full-cache-passes-over-a-key',
    seeds: 1,
  },
  {
    name: 'cache trusts a lease that is over',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/src/client/cache/cache-holder.ts',
        find: 'return this.#deadline.holds(latest)',
        replace: 'return this.#id !== 0',
      },
    ],
    scenario: 'cache-is-cut-off',
    seeds: 2,
  },
  {
    // This mutant also affects locks and sessions, which measure time in the same way as the cache.
    name: 'only the monotonic clock is asked',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'protocol/src/leases/lease-deadline.ts',
        find: 'return clock.latest === undefined ? clock.now() : clock.latest()',
        replace: 'return clock.now()',
      },
    ],
    scenario: 'cache-sleeps-while-its-key-is-written',
    seeds: 1,
  },
]
