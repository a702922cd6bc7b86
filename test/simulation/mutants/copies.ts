// Mutants of the rules for moved and copied stores (PROTOCOL M1 to M8, P5).
import type { Mutant } from './mutant.ts'

export const COPY_MUTANTS: readonly Mutant[] = [
  {
    name: 'a ping round lets a rolled-back member serve reads',
    rule: 'M7',
    edits: [{ file: 'replica/src/core/parts/reads/ping.ts', find: '!isLogComplete', replace: 'false' }],
    scenario: 'rolled-back-member-is-asked-for-a-key',
    seeds: 1,
  },
  {
    name: 'a member that lacks an acknowledged but uncommitted entry serves reads',
    rule: 'M7',
    edits: [
      {
        file: 'replica/src/core/parts/writes/backup.ts',
        find: 'acknowledgedAtMost <= s.log.nextIndex',
        replace: 'true',
      },
    ],
    scenario: 'member-is-rolled-back-before-a-commit',
    seeds: 1,
  },
  {
    name: 'a member that has lost data does not count as a spare',
    rule: 'M8',
    edits: [{ file: 'configsvc/src/core/group/planner.ts', find: 'detector.lostData(now, id)', replace: 'false' }],
    scenario: 'member-without-a-spare-loses-entries',
    seeds: 1,
  },
  {
    name: 'SEAL excludes the member that is to be rebuilt',
    rule: 'M8',
    edits: [
      {
        file: 'configsvc/src/core/attempt/reconfigure.ts',
        find: 'plan.rebuilds?.includes(id) !== true',
        replace: 'true',
      },
    ],
    scenario: 'member-without-a-spare-loses-an-epoch',
    seeds: 1,
  },
  {
    name: 'a second process with one store gets a link',
    rule: 'M1',
    edits: [
      { file: 'protocol/src/identity/holders.ts', find: 'if (!displaces(process, rival))', replace: 'if (false)' },
    ],
    scenario: 'copies-start-beside-their-originals',
    seeds: 1,
  },
  {
    name: 'a former store takes the links of the registered one',
    rule: 'M1',
    edits: [{ file: 'protocol/src/identity/holders.ts', find: 'if (owner !== undefined)', replace: 'if (false)' }],
    scenario: 'snapshot-of-a-lost-disk-starts',
    seeds: 1,
  },
  {
    name: 'a store returns to a former address without an inquiry',
    rule: 'M1',
    edits: [
      {
        file: 'protocol/src/identity/holders.ts',
        find: 'residence !== undefined && isElsewhere',
        replace: 'false && isElsewhere',
      },
    ],
    scenario: 'store-moves-away-and-back',
    seeds: 1,
  },
  {
    name: 'a store moves although its original has links',
    rule: 'M2',
    edits: [{ file: 'protocol/src/identity/store-guard.ts', find: 'this.#mustYieldTo(linked)', replace: 'false' }],
    scenario: 'copies-reach-all-but-their-originals',
    seeds: 1,
  },
  {
    name: 'a voter admits its own move',
    rule: 'M2',
    edits: [
      {
        file: 'protocol/src/identity/store-guard.ts',
        find: '2 * heard.length > voters.length',
        replace: 'true',
      },
    ],
    scenario: 'copy-is-cut-off',
    seeds: 1,
  },
  {
    name: 'a restarted acceptor recalls no values',
    rule: 'M3',
    edits: [
      { file: 'configsvc/src/core/register/recall.ts', find: 'this.#borrowed.set(a.value.group, a)', replace: ';' },
    ],
    scenario: 'config-server-is-rolled-back',
    seeds: 1,
  },
  {
    name: 'a restarted acceptor waits for all others',
    rule: 'M3',
    edits: [{ file: 'configsvc/src/core/register/recall.ts', find: 'answers > 0', replace: 'false' }],
    scenario: 'config-server-restarts-while-another-is-down',
    seeds: 1,
  },
  {
    name: 'a relocated register keeps the addresses of its replicas',
    rule: 'M4',
    edits: [
      {
        file: 'configsvc/src/core/register/relocation.ts',
        find: '({ ...s, address: UNKNOWN_ADDRESS })',
        replace: 's',
      },
    ],
    scenario: 'all-servers-get-new-addresses',
    seeds: 1,
  },
  {
    name: 'a relocated replica dials its stored config servers',
    rule: 'M4',
    edits: [
      { file: 'protocol/src/identity/relocation.ts', find: ' || isRelocation(stored, given, history)', replace: '' },
    ],
    scenario: 'all-servers-get-new-addresses',
    seeds: 1,
  },
  {
    name: 'an outdated list counts as a new one',
    rule: 'M4',
    edits: [{ file: 'protocol/src/identity/relocation.ts', find: '!isOutdated &&', replace: '' }],
    scenario: 'config-servers-move-one-at-a-time',
    seeds: 1,
  },
  {
    name: 'a former list counts as an outdated one',
    rule: 'M4',
    edits: [
      {
        file: 'protocol/src/identity/relocation.ts',
        find: '.filter((entry) => isIn(given, entry))',
        replace: '.filter((entry) => isIn(given, entry) || before.includes(entry))',
      },
    ],
    scenario: 'servers-get-a-former-list-and-restart',
    seeds: 1,
  },
  {
    name: 'a ballot depends on the store alone',
    rule: 'M5',
    edits: [{ file: 'configsvc/src/core/register/ballot.ts', find: 'random * ROUNDS_PER_ELECTION', replace: '0' }],
    scenario: 'copy-repeats-a-candidacy',
    seeds: 1,
  },
  {
    name: 'a quorum mixes two histories',
    rule: 'M6',
    edits: [
      {
        file: 'configsvc/src/core/register/formation.ts',
        find: '!areForked(accepted, promise.accepted, hasDiverged)',
        replace: 'true',
      },
    ],
    scenario: 'two-histories-meet',
    seeds: 1,
  },
  {
    name: 'a voter that is only behind counts as another history',
    rule: 'M6',
    edits: [{ file: 'configsvc/src/core/register/forks.ts', find: '!isBehind(value, earlier)', replace: 'true' }],
    scenario: 'outdated-voter-has-the-higher-ballot',
    seeds: 1,
  },
  {
    name: 'a replica of another history is registered',
    rule: 'M6',
    edits: [
      { file: 'configsvc/src/core/register/forks.ts', find: 'entriesFrom === undefined ||', replace: 'true ||' },
      { file: 'configsvc/src/core/register/forks.ts', find: 'committedIn === undefined ||', replace: 'true ||' },
    ],
    scenario: 'two-histories-meet',
    seeds: 1,
  },
  {
    name: 'a leader that cannot commit stays',
    rule: 'P5',
    edits: [
      { file: 'configsvc/src/core/config-node.ts', find: 'this.#leadership?.isStuck === true', replace: 'false' },
    ],
    scenario: 'leader-is-confirmed-and-cannot-commit',
    seeds: 1,
  },
]
