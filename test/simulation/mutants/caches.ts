// Mutants of the client cache (PROTOCOL 9).
import type { Mutant } from './mutant.js'

export const CACHE_MUTANTS: readonly Mutant[] = [
  {
    name: 'write beside a lease',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/dist/core/store/cache-leases.js',
        find: 'if (waitMs < 0) {',
        replace: 'if (true) {',
      },
      {
        file: 'vkv/dist/core/store/cache-leases.js',
        find: 'changes.change(STREAM_CACHES, LEASE_REVOKED, topic, 0, ID_BYTES, b, keyStart, keyEnd);',
        replace: ';',
      },
    ],
    scenario: 'cached-key-is-written',
    seeds: 2,
  },
  {
    name: 'cache trusts a lease that is over',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/dist/client/cache/cache-holder.js',
        find: 'return this.#deadline.holds(latest);',
        replace: 'return this.#id !== 0;',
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
        file: 'protocol/dist/leases/lease-deadline.js',
        find: 'return clock.latest === undefined ? clock.now() : clock.latest();',
        replace: 'return clock.now();',
      },
    ],
    scenario: 'cache-sleeps-while-its-key-is-written',
    seeds: 1,
  },
]
