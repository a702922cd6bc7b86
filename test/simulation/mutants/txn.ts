// Mutants of the atomicity of transactions (PROTOCOL 6, 9).
import type { Mutant } from './mutant.ts'

const FILE = 'vkv/src/core/native/apply-txn.ts'
const WRITE = 'return writeKeys(txn.stepsOf(branch, new StepCursor()), index, b, store, changes)'
const SCENARIO = 'moves-between-keys'

export const TXN_MUTANTS: readonly Mutant[] = [
  {
    name: 'transaction compares nothing',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: FILE,
        find: 'firstFailed(txn, b, store)\n  if (failed === undefined)',
        replace: '-1\nif (false)',
      },
    ],
    scenario: SCENARIO,
    seeds: 3,
  },
  {
    name: 'transaction applies its other branch too',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: FILE,
        find: WRITE,
        replace: `{ Array.from(writeKeys(txn.stepsOf(branch), index, b, store, changes));
    if (failed < 0) Array.from(writeKeys(txn.stepsOf('failure'), index, b, store, changes));
    return [].values(); }`,
      },
    ],
    scenario: SCENARIO,
    seeds: 3,
  },
  {
    name: 'transaction leaves out its last step',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: FILE,
        find: WRITE,
        replace: `{ const steps = txn.stepsOf(branch).begin(txn[branch + 'At'], Math.max(1, txn[branch] - 1));
    return writeKeys(steps, index, b, store, changes); }`,
      },
    ],
    scenario: SCENARIO,
    seeds: 3,
  },
  {
    name: 'transaction forgets how long its keys last',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: FILE,
        find: 'valueStart, valueEnd, ttlMs, session, changes)',
        replace: 'valueStart, valueEnd, 0, 0, changes)',
      },
    ],
    scenario: 'keys-of-transactions-end',
    seeds: 2,
  },
  {
    name: 'transaction binds keys to a session that has ended',
    rule: 'PROTOCOL 9 sessions',
    edits: [
      {
        file: FILE,
        find: 'if (txn.bindsKeys && sessionsRefuse(txn.stepsOf(branch), b, store, out, start))',
        replace: 'if (false)',
      },
    ],
    scenario: 'keys-of-transactions-end',
    seeds: 2,
  },
  {
    name: 'transaction counts one key of a session',
    rule: 'PROTOCOL 9 sessions',
    edits: [{ file: FILE, find: 'const more = (added.get(session) ?? 0) + 1', replace: 'const more = 1' }],
    scenario: 'session-filled-by-transactions',
    seeds: 1,
  },
  {
    name: 'ttl of a transaction counts from an older time',
    rule: 'PROTOCOL 6',
    edits: [{ file: 'vkv/src/core/operation-table.ts', find: '...txn, readsTime: always', replace: '...txn' }],
    scenario: 'ttl-of-a-transaction-in-a-record-begun-earlier',
    seeds: 2,
  },
  {
    name: 'repeated transaction is done again',
    rule: 'PROTOCOL 9 idempotencyKey',
    edits: [
      {
        file: 'vkv/src/core/apply-once.ts',
        find: 'if (!isDone)',
        replace: "if (!isDone || OPERATIONS[op.kind].name === 'txn')",
      },
    ],
    scenario: 'transaction-repeated-under-its-idempotency-key',
    seeds: 2,
  },
]
