// Mutants of the rule for expiry (PROTOCOL 6, rules G1 to G3).
import { mutant, type Mutant } from './mutant.ts'

const GRACE = 'vkv/src/core/store/grace.ts'
const TIMES = 'vkv/src/core/store/trouble-times.ts'
const TROUBLE = 'replica/src/core/parts/writes/trouble.ts'
const HELD_LOCK = 'vkv/src/client/locks/held-lock.ts'
const LOCKS = 'vkv/src/core/store/locks/lock-table.ts'
const OUTAGES = 'holders-through-outages'
const STORM = 'holders-wait-to-connect'
const SUSPENDED = 'suspended-holders-wait-to-connect'
const SHORT = 'dead-holders-after-short-trouble'
const ENDLESS = 'dead-holders-in-endless-trouble'

export const GRACE_MUTANTS: readonly Mutant[] = [
  mutant('a stall is no trouble', 'G1', OUTAGES, TROUBLE, "this.#note('stall', this.stalledMs)", ';'),
  mutant(
    'an idle primary does not probe',
    'G1',
    OUTAGES,
    TROUBLE,
    'this.#probe(this.#s.step.now)',
    'this.#probedAt = this.#s.step.now',
  ),
  mutant('a new epoch is no trouble', 'G1', OUTAGES, TROUBLE, "this.#note('epoch', gapMs, harm)", ';'),
  mutant('a backlog is no trouble', 'G1', STORM, TROUBLE, "hasBacklog ? 'backlog'", "false ? 'backlog'"),
  mutant('trouble postpones no expiry', 'G2', STORM, TIMES, 'after(times.restartAt)', '0'),
  mutant(
    'a late renewal does not prolong trouble',
    'G2',
    'holders-return-late',
    GRACE,
    'withLateRenewal(this.#times, now)',
    'this.#times',
  ),
  mutant('a storm is short trouble', 'G1', ENDLESS, TROUBLE, "pending.harm === 'storm' ||", ''),
  mutant('all trouble is logged as a storm', 'G1', SHORT, TROUBLE, "pending.harm === 'storm' ||", 'true ||'),
  mutant('the return of a member is trouble', 'G1', SHORT, TROUBLE, 'return onlyAdds &&', 'return false &&'),
  mutant('a server without holders reports its stalls', 'G1', SHORT, TROUBLE, '!hasHolders && !hasBacklog', 'false'),
  mutant('short trouble restarts the TTL', 'G2', SHORT, TIMES, 'deadline + SHORT_GRACE_MS', 'Infinity'),
  mutant('trouble keeps no lock', 'G2', SUSPENDED, LOCKS, 'mayReturn ?', 'false ?'),
  mutant('trouble keeps a plain lock', 'G2', SHORT, LOCKS, ' && !lock.isPlain', ''),
  mutant(
    'a suspension ends the renewals',
    'G2',
    SUSPENDED,
    HELD_LOCK,
    'signal: this.#hold.ended',
    'signal: this.signal',
  ),
  mutant(
    'a holder counts on the postponement',
    'PROTOCOL 9',
    SUSPENDED,
    HELD_LOCK,
    'return safeTtlMs(',
    'return 60000 + safeTtlMs(',
  ),
  mutant('trouble keeps a dead holder for ever', 'G3', ENDLESS, GRACE, 'deadline + outageMs + graceMs', 'Infinity'),
  mutant('each postponement begins a new minute', 'G3', ENDLESS, GRACE, 'storedDeadline ?? ', ''),
]
