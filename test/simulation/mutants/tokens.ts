// Mutants of access tokens (PROTOCOL 10), in which a server keeps serving a revoked token.
import type { Mutant } from './mutant.ts'

const CORE = 'replica/src/core'
const CUT_OFF = 'token-is-revoked-behind-those-cut-off'
const LATE_REVOCATION = 'token-is-revoked-and-a-backup-hears-late'

/** Each mutant disables one rule of access tokens. */
export const TOKEN_MUTANTS: readonly Mutant[] = [
  {
    name: 'stale reads with a token rest on nothing',
    rule: 'PROTOCOL 10, reads',
    edits: [
      {
        file: `${CORE}/parts/reads/reads.ts`,
        find: 'if (m.stale && !s.access.asks(connection))',
        replace: 'if (m.stale)',
      },
    ],
    scenario: CUT_OFF,
    seeds: 3,
  },
  {
    name: 'watches with a token rest on nothing',
    rule: 'PROTOCOL 10, watches',
    edits: [
      {
        file: `${CORE}/parts/watches/watches.ts`,
        find: 'if (m.from > 0 && !s.access.asks(connection))',
        replace: 'if (m.from > 0)',
      },
      {
        file: `${CORE}/parts/watches/lease-guard.ts`,
        find: 'if (!s.access.callers.anyAsked || ',
        replace: 'if (true || ',
      },
    ],
    scenario: CUT_OFF,
    seeds: 3,
  },
  {
    name: 'member judges tokens without a lease',
    rule: 'PROTOCOL 10, other servers',
    edits: [
      {
        file: `${CORE}/parts/access/questions.ts`,
        find: 'if (this.#lease.valid(s.step.now))',
        replace: 'if (true)',
      },
    ],
    scenario: CUT_OFF,
    seeds: 3,
  },
  {
    name: 'replica notifies whomever its own log allows',
    rule: 'PROTOCOL 10, other servers',
    edits: [
      {
        file: `${CORE}/parts/access/questions.ts`,
        find: 'notify(connection: ConnectionId, message: ReplicaToClient): void {',
        replace: `notify(connection: ConnectionId, message: ReplicaToClient): void {
        if (this.#s.access.permitOf(connection).refusal === undefined)
            return this.#s.step.reply(connection, message);`,
      },
    ],
    scenario: 'revoked-token-waits-for-the-next-epoch',
    seeds: 1,
  },
  {
    name: 'config server remembers what it was told of a token',
    rule: 'PROTOCOL 10, other servers',
    edits: [
      {
        file: 'configsvc/src/core/access.ts',
        find: "if (caller.hash === '')",
        replace: `if (this.good?.has(scopeOf(message) + caller.hash))
            return then.allowed();
        if (caller.hash === '')`,
      },
      {
        file: 'configsvc/src/core/access.ts',
        find: 'if (answer === undefined)',
        replace: `if (answer?.verdict === 'allowed')
                (this.good ??= new Set()).add(scopeOf(message) + caller.hash);
            if (answer === undefined)`,
      },
    ],
    scenario: LATE_REVOCATION,
    seeds: 2,
  },
  {
    name: 'watches outlive their token',
    rule: 'PROTOCOL 10, what waits',
    edits: [{ file: `${CORE}/parts/access/token-revalidator.ts`, find: 'this.#watches.recheck()', replace: '' }],
    scenario: LATE_REVOCATION,
    seeds: 3,
  },
  {
    name: 'change of the tokens returns before all members have it',
    rule: 'PROTOCOL 10, R3',
    edits: [
      {
        file: `${CORE}/parts/access/token-requests.ts`,
        find: 'this.#waiting.push({ index, ',
        replace: `this.#s.step.reply(connection, this.#answer(requestId, result));
            this.#waiting.push({ index: Infinity, `,
      },
    ],
    scenario: LATE_REVOCATION,
    seeds: 3,
  },
  {
    name: 'clerk serves any token',
    rule: 'PROTOCOL 10, whose a clerk is',
    edits: [
      {
        file: `${CORE}/parts/writes/primary.ts`,
        find: 'return session !== undefined && session.token !== 0 && token !== 0 && session.token !== token',
        replace: 'return false',
      },
    ],
    scenario: 'token-is-used-for-the-clerk-of-another',
    seeds: 1,
  },
  {
    name: 'cache serves any token',
    rule: 'PROTOCOL 10, whose sessions and caches are',
    edits: [
      {
        file: 'vkv/src/core/store/lifetimes/owners.ts',
        find: 'if (this.asker === undefined) return id',
        replace: 'return id',
      },
    ],
    scenario: 'token-is-used-for-the-cache-of-another',
    seeds: 1,
  },
]
