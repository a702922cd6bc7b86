// Mutants of the rules by which a majority serves, and writes that it lacks are kept (PROTOCOL 2, M2, M6, M4, M9, M10, P9).
import type { Mutant } from './mutant.ts'

export const MAJORITY_MUTANTS: readonly Mutant[] = [
  {
    name: 'two histories number their epochs alike',
    rule: '2.1',
    edits: [{ file: 'configsvc/src/core/attempt/epoch-numbers.ts', find: 's.epoch + skipped', replace: 's.epoch' }],
    scenario: 'same-disks-start-twice',
    seeds: 1,
  },
  {
    name: 'a former member does not count towards the majority',
    rule: '2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'detector.report(id)!.epoch > 0 || mayUseEmptySpares(at, left)',
        replace: 'false',
      },
    ],
    scenario: 'first-two-return-after-a-shutdown',
    seeds: 1,
  },
  {
    name: 'an empty spare vouches for a restarted member',
    rule: '2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'detector.report(id)?.restarted !== true',
        replace: 'true',
      },
    ],
    scenario: 'older-disk-returns-with-an-empty-spare',
    seeds: 1,
  },
  {
    name: 'a move needs all voters',
    rule: 'M2',
    edits: [
      {
        file: 'protocol/src/identity/store-guard.ts',
        find: '2 * heard.length > voters.length',
        replace: 'heard.length === voters.length',
      },
    ],
    scenario: 'moved-host-completes-the-majority',
    seeds: 1,
  },
  {
    name: 'a witness does not name the voters that call it',
    rule: 'M2',
    edits: [{ file: 'protocol/src/identity/store-guard.ts', find: "each.address !== ''", replace: 'false' }],
    scenario: 'two-of-five-move-and-meet-at-a-third',
    seeds: 1,
  },
  {
    name: 'a pre-vote does not pass addresses on',
    rule: 'M2',
    edits: [{ file: 'configsvc/src/core/voter-addresses.ts', find: 'this.#out.dial(id, address)', replace: ';' }],
    scenario: 'second-mover-knows-only-a-follower',
    seeds: 8,
  },
  {
    name: 'a restart forgets the commit index',
    rule: 'M9',
    edits: [{ file: 'replica/src/core/storage/log/known-commit.ts', find: 'stored ?? 0', replace: '0' }],
    scenario: 'power-cut-follows-the-last-write',
    seeds: 1,
  },
  {
    name: 'the commit of the last record is never saved',
    rule: 'M9',
    edits: [{ file: 'replica/src/core/storage/log/known-commit.ts', find: 'isOfThisLog ?', replace: 'false ?' }],
    scenario: 'group-lacks-a-single-old-write',
    seeds: 1,
  },
  {
    name: 'the config leader compares only epochs',
    rule: 'M6',
    edits: [
      { file: 'configsvc/src/core/register/forks.ts', find: 'report.commitIndex > endOf(s, epoch)', replace: 'false' },
    ],
    scenario: 'power-cut-follows-the-last-write',
    seeds: 1,
  },
  {
    name: 'a learner keeps a fork to itself',
    rule: 'M6',
    edits: [{ file: 'replica/src/core/parts/epochs/learn.ts', find: 'reportFork(s, to)', replace: ';' }],
    scenario: 'learner-finds-the-fork-in-the-log',
    seeds: 1,
  },
  {
    name: 'a snapshot replaces committed entries',
    rule: 'M6',
    edits: [{ file: 'replica/src/core/parts/transfer/fetch.ts', find: 'common < committed', replace: 'false' }],
    scenario: 'learner-finds-the-fork-in-a-snapshot',
    seeds: 1,
  },
  {
    name: 'an epoch is activated against the evidence',
    rule: 'M6',
    edits: [
      {
        file: 'configsvc/src/core/attempt/reconfigure.ts',
        find: 'env.detector.committed(prev.epoch) > start',
        replace: 'false',
      },
    ],
    scenario: 'intact-member-returns-before-the-activation',
    seeds: 1,
  },
  {
    name: 'the shortest log wins after a restart',
    rule: 'M9',
    edits: [
      {
        file: 'replica/src/core/storage/log/known-commit.ts',
        find: 'return Math.max(',
        replace: 'return Math.min(0, ',
      },
      {
        file: 'configsvc/src/core/attempt/seal.ts',
        find: 'a.nextIndex - b.nextIndex',
        replace: 'b.nextIndex - a.nextIndex',
      },
    ],
    scenario: 'older-disk-returns-with-two-intact-ones',
    seeds: 4,
  },
  {
    name: 'a complete epoch counts as a fork',
    rule: 'M6',
    edits: [{ file: 'configsvc/src/core/register/forks.ts', find: '> endOf(s, epoch)', replace: '>= endOf(s, epoch)' }],
    scenario: 'stopped-host-returns',
    seeds: 1,
  },
  {
    name: 'an outdated leader fences a replica before the group has continued',
    rule: 'M6',
    edits: [
      { file: 'configsvc/src/core/register/forks.ts', find: ' && runsWithout(s, report, reportOf)', replace: '' },
    ],
    scenario: 'outdated-leader-hears-from-a-former-spare',
    seeds: 8,
  },
  {
    name: 'only the logs of members count',
    rule: 'M6',
    edits: [{ file: 'configsvc/src/core/attempt/ahead.ts', find: 'report === undefined ||', replace: 'true ||' }],
    scenario: 'newest-log-is-on-a-former-spare',
    seeds: 8,
  },
  {
    name: 'the first epoch of a possible fork is not proven to be chosen',
    rule: 'M6',
    edits: [{ file: 'configsvc/src/core/attempt/reconfigure.ts', find: 'if (mayFork)', replace: 'if (false)' }],
    scenario: 'majority-of-a-split-has-the-lower-ballot',
    seeds: 8,
  },
  {
    name: 'a register passes over the epochs whose log it continues',
    rule: 'M6',
    edits: [
      { file: 'configsvc/src/core/attempt/reconfigure.ts', find: '...gapBefore(s, lineage, start), ', replace: '' },
    ],
    scenario: 'register-continues-epochs-that-it-has-lost',
    seeds: 8,
  },
  {
    name: 'a fence stops a host that another group needs',
    rule: 'M6',
    edits: [
      {
        file: 'configsvc/src/core/group/registration.ts',
        find: 'host.isNeededToResume(report.server.id)',
        replace: 'false',
      },
    ],
    scenario: 'one-group-forks-while-another-needs-the-host',
    seeds: 24,
  },
  {
    name: 'a replica of another history becomes the source',
    rule: 'M6',
    edits: [{ file: 'configsvc/src/core/attempt/ahead.ts', find: 'members.length > 0 &&', replace: 'true ||' }],
    scenario: 'other-history-has-the-higher-epoch',
    seeds: 24,
  },
  {
    name: 'a fork is never reported',
    rule: 'M6',
    edits: [
      { file: 'replica/src/core/parts/epochs/divergence.ts', find: "step.event('historyForked',", replace: 'void (' },
    ],
    scenario: 'primary-returns-to-two-older-disks',
    seeds: 1,
  },
  {
    name: 'a tail is dropped without a copy',
    rule: 'M10',
    edits: [
      {
        file: 'replica/src/core/parts/epochs/divergence.ts',
        find: 'Math.max(sharedEnd, log.base) >= log.nextIndex',
        replace: 'true',
      },
    ],
    scenario: 'group-lacks-a-write-of-unknown-outcome',
    seeds: 1,
  },
  {
    name: 'a spare keeps the place of a host that votes',
    rule: 'P9',
    edits: [{ file: 'configsvc/src/core/group/placement.ts', find: 'joining.length === 0 ||', replace: 'true ||' }],
    scenario: 'member-returns-after-a-spare-has-stood-in',
    seeds: 1,
  },
  {
    name: 'a host that keeps failing displaces a spare',
    rule: 'S5',
    edits: [{ file: 'configsvc/src/core/group/placement.ts', find: '!isHeldBack(id)', replace: 'true' }],
    scenario: 'host-fails-again-after-its-return',
    seeds: 1,
  },
  {
    name: 'an idle config server loses its id',
    rule: 'P9',
    edits: [{ file: 'configsvc/src/core/config-server-changes.ts', find: 'p.keepsId ?', replace: 'false ?' }],
    scenario: 'five-shrink-to-one-and-grow-again',
    seeds: 1,
  },
  {
    name: 'a full member is not taken back',
    rule: '2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: '...returningFull(chosen, at.detector, at.now)',
        replace: '',
      },
    ],
    scenario: 'full-host-returns-to-a-full-cluster',
    seeds: 1,
  },
  {
    name: 'a full former member does not count towards the majority',
    rule: '2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: '...fullFormerMembers(chosen, detector, now)',
        replace: '',
      },
    ],
    scenario: 'full-host-completes-the-majority',
    seeds: 1,
  },
  {
    name: 'addresses that came from the cluster count as new',
    rule: 'M4',
    edits: [
      {
        file: 'server/src/core/learned.ts',
        find: 'learned?.configServers ?? []',
        replace: '[]',
      },
    ],
    scenario: 'last-host-of-a-renumbering-returns',
    seeds: 1,
  },
  {
    name: 'a host asks for a vote without recording that',
    rule: 'P9',
    edits: [{ file: 'server/src/core/reconciler.ts', find: '...(isCandidate && { isCandidate })', replace: '' }],
    scenario: 'second-voter-crashes-before-it-learns-of-its-vote',
    seeds: 1,
  },
  {
    name: 'a starting replica adopts no groups',
    rule: '2',
    edits: [{ file: 'replica/src/core/adoption.ts', find: 'isStandby || !this.#isDone', replace: 'isStandby' }],
    scenario: 'spare-takes-over-in-two-groups',
    seeds: 1,
  },
]
