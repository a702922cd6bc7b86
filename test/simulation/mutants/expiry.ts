// Mutants of expiry by the log's time (PROTOCOL 6, expiry by log position; the sessions and idempotency keys of vKV).
import type { Mutant } from './mutant.ts'

export const ENDING_MUTANTS: readonly Mutant[] = [
  {
    // In this mutant, expiry is not driven by the log. Each replica uses its own clock instead.
    name: "ends by the replica's own clock",
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/parts/writes/machine-time.ts',
        find: 'return this.#s.role.leading',
        replace: 'return true',
      },
      {
        file: 'replica/src/core/parts/writes/machine-time.ts',
        find: 'if (!this.#proposer.mayPropose)',
        replace: 'if (!s.role.running || s.role.draining)',
      },
      {
        file: 'replica/src/core/parts/writes/machine-time.ts',
        find: 'this.#proposer.machineTick(this.#trouble)',
        replace:
          'const s = this.#s\n' +
          'if (s.role.leading) this.#proposer.machineTick(this.#trouble)\n' +
          'else Array.from(s.state.applier.tick(s.log.nextIndex - 1, s.time.elapsedMs))',
      },
    ],
    scenario: 'keys-end-in-their-tick',
    seeds: 2,
  },
  {
    name: 'tick that forgets to publish',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'vkv/src/core/store/key-store.ts',
        find: 'this.history.record(index, CHANGE_EXPIRE, handle, key, start, end, EMPTY_BYTES, 0, 0, false, changes)',
        replace: ';',
      },
    ],
    scenario: 'keys-end-in-their-tick',
    seeds: 2,
  },
  {
    name: 'operations before the tick that is due',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      { file: 'replica/src/core/parts/writes/primary.ts', find: 'this.machineTime.beforeOperations()', replace: '' },
    ],
    scenario: 'primary-stands-still-past-a-ttl',
    seeds: 2,
  },
  {
    name: 'ticks keep their distance by a clock that stood still',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'replica/src/core/parts/writes/machine-time.ts',
        find: 'return Math.min(logAt, s.step.now + Math.max(0, dueAt - s.time.elapsedMs))',
        replace:
          'void dueAt\n' +
          'return Math.max(s.step.now + Math.max(0, machineDueAt - s.time.elapsedMs), (this.lastAt ?? 0) + UPKEEP.tickMs)',
      },
      {
        file: 'replica/src/core/parts/writes/machine-time.ts',
        find: 'this.#lastElapsed = this.#s.time.elapsedMs',
        replace: 'this.lastAt = this.#s.step.now',
      },
    ],
    scenario: 'primary-sleeps-past-a-ttl-and-leads-on',
    seeds: 5,
  },
  {
    name: 'agenda skips one',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'vkv/src/core/table/expiry-index.ts',
        find: 'if (this.dueAt > now)',
        replace: 'if (this.dueAt > now || (this.skips = !this.skips) === false)',
      },
    ],
    scenario: 'primary-stands-still-past-a-ttl',
    seeds: 2,
  },
  {
    name: 'write keeps the ttl it found',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'vkv/src/core/store/key-store.ts',
        find: 'if (ttlMs !== 0 || session !== 0 || this.lifetimes.table.count > 0) {',
        replace: 'if (ttlMs !== 0 || session !== 0) {',
      },
    ],
    scenario: 'keys-end-in-their-tick',
    seeds: 2,
  },
  {
    name: 'time of an older record',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/parts/writes/operations.ts',
        find: 'isStale && s.rules.readsTime?.(buffer, start, end) === true',
        replace: 'false',
      },
    ],
    scenario: 'ttl-in-a-record-begun-earlier',
    seeds: 2,
  },
  {
    name: 'keep-alive that does not extend',
    rule: 'PROTOCOL 9 sessions',
    edits: [
      {
        file: 'vkv/src/core/store/lifetimes/session-table.ts',
        find: 'const expiry = Math.max(before, endOf(now, readU53(w.buffer, 8)))',
        replace: 'const expiry = before',
      },
    ],
    scenario: 'session-outlives-its-ttl-and-a-primary',
    seeds: 2,
  },
  {
    name: 'session ends without its keys',
    rule: 'PROTOCOL 9 sessions',
    edits: [
      {
        file: 'vkv/src/core/store/expiry.ts',
        find: 'state.expire(index, name, 1, name.length, changes)',
        replace: '(state.lifetimes.remove(index, name, 1, name.length), 0)',
      },
    ],
    scenario: 'session-outlives-its-ttl-and-a-primary',
    seeds: 2,
  },
  {
    // In this mutant, the client counts a session's ttl from the reply to its keep-alive. The store counts from the
    // request's arrival, so the client learns of the expiry too late.
    name: 'session believed from the answer on',
    rule: 'PROTOCOL 9 sessions',
    edits: [
      {
        file: 'vkv/src/client/sessions/sessions.ts',
        find: 'kept.session.kept(sentAt)',
        replace: 'kept.session.kept(this.#clerk.clock.now())',
      },
    ],
    scenario: 'answer-of-a-keep-alive-comes-late',
    seeds: 2,
  },
  {
    name: 'repeated write is done again',
    rule: 'PROTOCOL 9 idempotencyKey',
    edits: [
      {
        file: 'vkv/src/core/apply-once.ts',
        find: 'once.writeReply(out)',
        replace: 'return void OPERATIONS[op.kind].apply(op, index, b, store, out, changes, merges)',
      },
    ],
    scenario: 'repeated-under-its-idempotency-key',
    seeds: 2,
  },
  {
    name: 'lock taken at the time of an older record',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'vkv/src/core/operation-table.ts',
        find: "name: 'acquire',\n    readsTime: always,",
        replace: "name: 'acquire',",
      },
    ],
    scenario: 'lock-is-taken-in-a-record-begun-earlier',
    seeds: 2,
  },
  {
    name: 'lock renewed at the time of an older record',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'vkv/src/core/operation-table.ts',
        find: "name: 'renew',\n    readsTime: always,",
        replace: "name: 'renew',",
      },
    ],
    scenario: 'lock-is-renewed-in-a-record-begun-earlier',
    seeds: 2,
  },
  {
    name: 'key cached at the time of an older record',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'vkv/src/core/operation-table.ts',
        find: 'OP_CACHE_LEASE]: { ...ofCache, readsTime: always, growth: cacheGrowth }',
        replace: 'OP_CACHE_LEASE]: { ...ofCache, growth: cacheGrowth }',
      },
    ],
    scenario: 'key-that-ends-is-cached-in-a-record-begun-earlier',
    seeds: 2,
  },
]
