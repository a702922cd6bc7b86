// Mutants of increments, of writes that keep or set a ttl, and of `transact`.
import type { Mutant } from './mutant.ts'

const SCENARIO = 'numbers-are-added-to'
const ATTEMPT = 'vkv/src/client/kv/transactions/attempt.ts'

export const COUNT_MUTANTS: readonly Mutant[] = [
  {
    name: 'repeated increment is done again',
    rule: 'PROTOCOL 9 idempotencyKey',
    edits: [
      {
        file: 'vkv/src/core/apply-once.ts',
        find: 'if (!isDone)',
        replace: "if (!isDone || OPERATIONS[op.kind].name === 'increment')",
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'every increment begins the ttl anew',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'vkv/src/core/native/apply-increment.ts',
        find: 'handle === 0 ? newTtlMs : KEPT_TTL',
        replace: 'newTtlMs',
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'a ttl that is to be kept is dropped',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'vkv/src/core/store/lifetimes/lifetimes.ts',
        find: 'if (ttlMs === KEPT_TTL && session === 0) return',
        replace: 'if (ttlMs === KEPT_TTL) ttlMs = 0',
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'expire removes the ttl',
    rule: 'PROTOCOL 9 ttl',
    edits: [{ file: 'vkv/src/core/native/apply-expire.ts', find: 'w.length, op.ttlMs,', replace: 'w.length, 0,' }],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'transact reads keys that are newer than its snapshot',
    rule: 'PROTOCOL 9 transactions',
    edits: [{ file: 'vkv/src/client/kv/reads/read-many.ts', find: 'if (!isCertain)', replace: 'if (false)' }],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'transact does not check the keys that it has read',
    rule: 'PROTOCOL 9 transactions',
    edits: [{ file: ATTEMPT, find: 'txn.check(each.key, each.found?.version ?? 0)', replace: 'continue' }],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'transact does not check the ranges that it has read',
    rule: 'PROTOCOL 9 transactions',
    edits: [{ file: ATTEMPT, find: 'txn.unchangedSpan(each)', replace: 'continue' }],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'transact reads ranges that are newer than its snapshot',
    rule: 'PROTOCOL 9 transactions',
    edits: [{ file: 'vkv/src/client/kv/transactions/scan.ts', find: 'at ?? Infinity', replace: 'Infinity' }],
    scenario: SCENARIO,
    seeds: 6,
  },
]
