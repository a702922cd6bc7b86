// Mutants of the rules that keep streams and writes in order (O1 to O4).
import type { Mutant } from './mutant.ts'

const STREAMS = 'protocol/src/codec/streams.ts'
const BARRIER = 'replica/src/core/parts/writes/write-order.ts'

export const ORDER_MUTANTS: readonly Mutant[] = [
  {
    name: 'small change overtakes a large one',
    rule: 'O1',
    edits: [{ file: STREAMS, find: 'return -1 - readU53(encoded, 1)', replace: 'return NO_STREAM' }],
    scenario: 'small-messages-follow-a-large-one',
    seeds: 6,
  },
  {
    name: 'small request overtakes a large one',
    rule: 'O1',
    edits: [{ file: STREAMS, find: 'case KIND_ORDERED_REQUESTS:', replace: '' }],
    scenario: 'small-messages-follow-a-large-one',
    seeds: 1,
  },
  {
    name: 'small reply overtakes a large one',
    rule: 'O1',
    edits: [{ file: STREAMS, find: 'case KIND_REPLIES:', replace: 'case -1:' }],
    scenario: 'small-messages-follow-a-large-one',
    seeds: 1,
  },
  {
    name: 'large write on a session of its own',
    rule: 'O2',
    edits: [
      {
        file: 'clerk/src/client/writes/sessions.ts',
        find: 'if (ordered) ',
        replace: 'if (ordered && bytes <= BULK_OPERATION_BYTES) ',
      },
    ],
    scenario: 'writes-of-several-kinds-and-sizes',
    seeds: 1,
  },
  {
    name: 'transaction submitted a tick late',
    rule: 'O2',
    edits: [
      {
        file: 'vkv/src/client/kv/transactions/txn.ts',
        find: 'Array.isArray(counted) ? counted : await counted',
        replace: 'await counted',
      },
    ],
    scenario: 'writes-of-several-kinds-and-sizes',
    seeds: 1,
  },
  {
    name: 'write overtakes a reservation',
    rule: 'O4',
    edits: [
      { file: 'clerk/src/client/writes/reservations.ts', find: 'MAX_DEPENDENT = 100', replace: 'MAX_DEPENDENT = -1' },
    ],
    scenario: 'write-follows-a-condition-that-the-client-evaluates',
    seeds: 1,
  },
  {
    name: 'JSON compared as bytes',
    rule: 'O4',
    edits: [
      {
        file: 'vkv/src/core/native/json/json-comparer.ts',
        find: 'return sameJson(',
        replace: 'return false && sameJson(',
      },
    ],
    scenario: 'write-follows-a-condition-on-json',
    seeds: 1,
  },
  {
    name: 'no barrier at a condition without a verdict',
    rule: 'O4',
    edits: [{ file: 'vkv/src/core/native/repeats.ts', find: 'reply[0] === WRITE_UNDECIDED ||', replace: '' }],
    scenario: 'write-follows-a-condition-without-a-verdict',
    seeds: 2,
  },
  {
    name: 'pattern compared as a value',
    rule: 'O2',
    edits: [{ file: 'vkv/src/core/native/apply-write.ts', find: 'op.isPattern ?', replace: 'false ?' }],
    scenario: 'write-follows-a-condition-without-its-default',
    seeds: 3,
  },
  {
    name: 'no barrier at a blocked write',
    rule: 'O3',
    edits: [{ file: 'vkv/src/core/native/repeats.ts', find: 'reply[0] === WRITE_BLOCKED ||', replace: '' }],
    scenario: 'write-follows-a-blocked-one',
    seeds: 1,
  },
  {
    name: 'no pause while a write is repeated',
    rule: 'O3',
    edits: [{ file: 'clerk/src/client/writes/sender.ts', find: ' || this.holds > 0', replace: '' }],
    scenario: 'write-follows-a-blocked-one',
    seeds: 1,
  },
  {
    name: 'unapplied lease request overlooked',
    rule: 'O3',
    edits: [{ file: 'vkv/src/core/native/repeats.ts', find: 'if (kind === OP_CACHE_LEASE)', replace: 'if (false)' }],
    scenario: 'write-follows-a-lease-request',
    seeds: 1,
  },
  {
    name: 'barrier lost in a failover',
    rule: 'O3',
    edits: [{ file: BARRIER, find: 'if (s.rules.repeats === undefined)', replace: 'if (true)' }],
    scenario: 'primary-dies-after-a-blocked-write',
    seeds: 1,
  },
  {
    name: 'unsupported write loses its place',
    rule: 'O3',
    edits: [{ file: 'clerk/src/client/writes/write-slot.ts', find: '? result.unsupported ||', replace: '? false ||' }],
    scenario: 'write-follows-an-unsupported-one',
    seeds: 1,
  },
]
