// Mutants of locks (PROTOCOL 9).
import { mutant, type Mutant } from './mutant.ts'

const HOLD = 'vkv/src/client/calls/hold.ts'
const HELD_LOCK = 'vkv/src/client/locks/held-lock.ts'
const TOO_LATE = 'suspended-holder-returns-too-late'
const TABLE = 'vkv/src/core/store/locks/lock-table.ts'
/** A patch that makes the client's deadline for a lock or a session ignore any later suspension of the host. */
const SLEEPLESS = {
  find: 'new Hold(clerk,',
  replace: 'new Hold(((c, ms) => ({ clock: { ...c, latest: () => c.now() + ms } }))(clerk.clock, clerk.clock.doubtMs),',
}

export const LOCK_MUTANTS: readonly Mutant[] = [
  mutant('suspended holder is valid', 'PROTOCOL 9', TOO_LATE, HELD_LOCK, 'this.#hold.valid', "this.state !== 'ended'"),
  mutant('suspension aborts no signal', 'PROTOCOL 9', TOO_LATE, HOLD, 'this.#abortSignal(() => reason)', ''),
  mutant('refused renewal ends a suspension', 'PROTOCOL 9', TOO_LATE, HELD_LOCK, 'if (!held)', 'if (false)'),
  mutant(
    'suspended holder never resumes',
    'PROTOCOL 9',
    'suspended-holder-resumes',
    HOLD,
    "this.#state.value !== 'suspended' ||",
    'true ||',
  ),
  {
    // In this mutant, a lock's new holder gets the previous holder's fencing token.
    name: 'grant without a new fence',
    rule: 'PROTOCOL 9',
    edits: [
      { file: TABLE, find: 'fence: this.#index, expiry, inherited', replace: 'fence: lock.fence, expiry, inherited' },
    ],
    scenario: 'holder-writes-after-its-time',
    seeds: 1,
  },
  {
    name: 'grant to a lapsed waiter',
    rule: 'PROTOCOL 9',
    edits: [{ file: TABLE, find: 'const lives = this.#lives(waiter.session)', replace: 'const lives = true' }],
    scenario: 'waiter-lapses-just-before-the-release',
    seeds: 1,
  },
  {
    name: 'places outlive their session',
    rule: 'PROTOCOL 9',
    edits: [
      { file: TABLE, find: 'const lives = this.#lives(waiter.session)', replace: 'const lives = true' },
      {
        file: TABLE,
        find: 'if (this.#queue.someOf(session) === undefined) return',
        replace: 'return',
      },
    ],
    scenario: 'waiter-dies',
    seeds: 1,
  },
  {
    // In this mutant, the lock is granted to the waiter, but the waiter is not notified.
    name: 'wake lost',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: TABLE,
        find: 'return this.#publish(CHANGE_LOCK_GRANTED, name, next)',
        replace: 'return',
      },
    ],
    scenario: 'waiter-is-woken',
    seeds: 1,
  },
  {
    // In this mutant, a held lock does not expire when its ttl ends, but only when another client requests the lock.
    name: 'holding without an end',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/src/core/store/expiry.ts',
        find: 'state.locks.endDue(due.name.slice(0, due.nameEnd))',
        replace: '',
      },
    ],
    scenario: 'holder-dies',
    seeds: 1,
  },
  {
    name: 'permit granted without room',
    rule: 'PROTOCOL 9',
    edits: [{ file: TABLE, find: 'if (!this.#weights.fits(permit.name))', replace: 'if (false)' }],
    scenario: 'permits-pass-a-dead-waiter',
    seeds: 1,
  },
  {
    name: 'grant not confirmed',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: 'vkv/src/client/locks/lock.ts',
        find: 'decodeConfirmation(await this.#clerk.submit(renewal, options), grant.fence)',
        replace: 'grant.fence',
      },
      // This second edit is needed because the holder would otherwise confirm the lock with its first renewal.
      {
        file: HELD_LOCK,
        find: 'this.#renewIn(firstMs)',
        replace: '{}',
      },
    ],
    scenario: 'grant-is-held-for-long',
    seeds: 1,
  },
  {
    name: 'signal that only a timer aborts',
    rule: 'PROTOCOL 9',
    edits: [{ file: HOLD, find: '(() => void this.valid)', replace: '(() => undefined)' }],
    scenario: 'holder-computes-for-long',
    seeds: 1,
  },
  {
    name: 'validity that only a timer ends',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: HOLD,
        find: 'get valid(): boolean {',
        replace: 'get valid(): boolean { return this.#state.value === "held"; }\nget looked() {',
      },
      {
        file: HOLD,
        find: '=> {\n      if (this.valid)',
        replace: '=> { if (this.looked)',
      },
      { file: HOLD, find: 'void this.valid', replace: 'void this.looked' },
    ],
    scenario: 'holder-computes-for-long',
    seeds: 1,
  },
  {
    name: 'lock counts after a sleep',
    rule: 'PROTOCOL 9',
    edits: [{ file: HELD_LOCK, ...SLEEPLESS }],
    scenario: 'holder-sleeps',
    seeds: 1,
  },
  {
    name: 'session counts after a sleep',
    rule: 'PROTOCOL 9',
    edits: [{ file: 'vkv/src/client/sessions/session.ts', ...SLEEPLESS }],
    scenario: 'holder-sleeps',
    seeds: 1,
  },
  {
    name: 'first renewal counts from the answer',
    rule: 'PROTOCOL 9',
    edits: [
      {
        file: HELD_LOCK,
        find: 'this.#renewIn(firstMs)',
        replace: 'this.#renewIn(holding.ttlMs / 3)',
      },
    ],
    scenario: 'lock-is-answered-late',
    seeds: 1,
  },
]
