// Mutants of preferred members, and of the standbys that an operator has asked for (PROTOCOL P9, 2.9).
import { mutant, type MutantDefinition } from '@coppice/sim/internal/kit'

const GROUP = 'configsvc/dist/core/group'
const PARTS = 'replica/dist/core/parts'

export const STANDBY_MUTANTS: readonly MutantDefinition[] = [
  mutant(
    'a group does not return to the members that an operator has named',
    'P9',
    'standby-steps-in-and-back',
    `${GROUP}/placement.js`,
    'preferredOf(chosen) && wanted',
    'undefined',
  ),
  mutant(
    'a standby gives up when the log is gone',
    'F1',
    'standby-is-cut-off-for-longer-than-the-log-lasts',
    `${PARTS}/epochs/standby.js`,
    "reason === 'compacted'",
    'false',
  ),
  mutant(
    'a standby fills its disk with the log',
    'F1',
    'standby-waits-for-disk-space',
    `${PARTS}/epochs/standby.js`,
    '!space.fitsSnapshot(false)',
    'false',
  ),
  mutant(
    'a named standby does not follow the log',
    'F2',
    'standby-steps-in-and-back',
    `${PARTS}/epochs/standby.js`,
    'if (!role.follows || this.#isFetching)',
    'if (!role.follows || this.#isFetching || role.isStandby)',
  ),
  mutant(
    'a standby does not take the place of a member that restarts',
    'F2',
    'standby-steps-in-and-back',
    `${GROUP}/planner.js`,
    'gone, standIns(at))',
    'gone)',
  ),
  mutant(
    'a standby without a vote is taken like a spare',
    'F3',
    'members-fail-beside-a-standby-without-a-vote',
    `${GROUP}/preference.js`,
    '!isBarred(id)',
    'true',
  ),
  mutant(
    'the flag with which a replica was started overrides its promotion or demotion',
    'F8',
    'standby-and-member-change-roles',
    `${GROUP}/controller.js`,
    'mayVote === undefined ? sent',
    'true ? sent',
  ),
  mutant(
    'a promoted replica stops following the log',
    'F8',
    'standby-and-member-change-roles',
    'protocol/dist/cluster/config-state.js',
    '...nonVoting, ...waiting',
    '...nonVoting',
  ),
  mutant(
    'a demoted replica stays a member',
    'F8',
    'standby-and-member-change-roles',
    `${GROUP}/placement.js`,
    'leaving.length === 0',
    'true',
  ),
  mutant(
    'a standby shows entries before they are durable',
    'F4',
    'standby-crashes-before-its-disk-has-written',
    `${PARTS}/transfer/fetch.js`,
    'if (!role.follows)',
    'if (true)',
  ),
  mutant(
    'a standby discards its state for a snapshot',
    'F4',
    'standby-is-cut-off-for-longer-than-the-log-lasts',
    `${PARTS}/epochs/standby.js`,
    '!role.isStandby || state.rebuildAfter !== undefined',
    'true',
  ),
  mutant(
    'a member that is cut off tells a standby that it is current',
    'F5',
    'standby-is-cut-off-together-with-the-primary',
    `${PARTS}/transfer/followers.js`,
    'return isInContact',
    'return true',
  ),
]
