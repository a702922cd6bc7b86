// Mutants of the log's time while there is no primary (PROTOCOL 6), and of true time (PROTOCOL 3).
import type { Mutant } from './mutant.ts'

export const TIME_MUTANTS: readonly Mutant[] = [
  {
    name: 'time stands still without a primary',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/services/time/log-clock.ts',
        find: 'this.#offset = this.estimate(end, now, drift).sure - now',
        replace: 'this.#offset = end.elapsedMs - now',
      },
    ],
    scenario: 'time-goes-on-without-a-primary',
    seeds: 2,
  },
  {
    name: 'reads of what is over while nobody can end it',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'replica/src/core/parts/reads/queries.ts',
        find: 'if (overdueAt !== undefined &&',
        replace: 'if (false &&',
      },
    ],
    scenario: 'what-is-over-is-not-read-without-a-primary',
    seeds: 2,
  },
  {
    name: 'one machine says how long an outage was',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'configsvc/src/core/attempt/vouched-time.ts',
        find: 'kept.sort(latestFirst)[Math.floor(prev.members.length / 2)]',
        replace: 'kept.sort(latestFirst)[0]',
      },
    ],
    scenario: 'time-goes-on-in-an-outage-of-all',
    seeds: 4,
  },
  {
    name: 'time of an epoch that others have left',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/services/time/log-clock.ts',
        find: 'if (mark.epoch < end.epoch)',
        replace: 'if (false)',
      },
      {
        file: 'replica/src/core/services/time/log-clock.ts',
        find: 'if (this.#received.epoch < end.epoch)',
        replace: 'if (false)',
      },
    ],
    scenario: 'who-was-away-knows-nothing-of-time',
    seeds: 2,
  },
  {
    name: 'time stands still in an outage of all',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'configsvc/src/core/attempt/vouched-time.ts',
        find: 'if (together !== undefined)',
        replace: 'if (false)',
      },
    ],
    scenario: 'time-goes-on-in-an-outage-of-all',
    seeds: 2,
  },
  {
    name: 'a failover counts without drift',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/services/time/log-clock.ts',
        find: 'Math.max(0, now - mark.at) / (1 + drift)',
        replace: 'Math.max(0, now - mark.at)',
      },
    ],
    scenario: 'fast-clocks-measure-a-long-failover',
    seeds: 2,
  },
  {
    name: 'a new primary tells the time at once',
    rule: 'PROTOCOL 3',
    edits: [
      {
        file: 'replica/src/core/services/time/true-time.ts',
        find: 'return isBehind ? undefined : range',
        replace: 'return range',
      },
    ],
    scenario: 'clocks-are-set-back-in-an-outage-of-all',
    seeds: 2,
  },
  {
    name: 'the wall clock is taken for right',
    rule: 'PROTOCOL 3',
    edits: [
      {
        file: 'replica/src/core/services/time/true-time.ts',
        find: 'this.#offsetLow - this.#errorMs',
        replace: 'this.#offsetLow',
      },
    ],
    scenario: 'clocks-are-set-back-in-an-outage-of-all',
    seeds: 2,
  },
  {
    name: 'no time passes while an answer travels',
    rule: 'PROTOCOL 3',
    edits: [
      {
        file: 'clerk/src/client/reads/times.ts',
        find: '?? Infinity) + passed',
        replace: '?? Infinity)',
      },
    ],
    scenario: 'answer-about-the-time-is-read-late',
    seeds: 2,
  },
  {
    name: 'the time of a new epoch is noted late',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/node/replica-node.ts',
        find: 's.time.isSavedTimeObsolete',
        replace: 'false',
      },
    ],
    scenario: 'outage-begins-with-an-epoch',
    seeds: 4,
  },
  {
    name: 'ranges show what is over',
    rule: 'PROTOCOL 9 ttl',
    edits: [
      {
        file: 'vkv/src/core/store/lifetimes/returns-expired.ts',
        find: 'return expiries.someDue(',
        replace: 'return false && expiries.someDue(',
      },
    ],
    scenario: 'what-is-over-is-not-listed-without-a-primary',
    seeds: 2,
  },
  {
    name: 'time is told under a lease only',
    rule: 'PROTOCOL 3',
    edits: [
      {
        file: 'replica/src/core/node/dispatch/control-requests.ts',
        find: "answer(outcome === 'confirmed')",
        replace: 'answer(false)',
      },
    ],
    scenario: 'time-is-told-without-a-lease',
    seeds: 2,
  },
]
