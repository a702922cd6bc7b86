// Mutants of the rules for clients with one connection (PROTOCOL 6, rules K2 and K3).
import type { Mutant } from './mutant.ts'

const POLICY = 'clerk/src/client/routing/connection.ts'
const FORWARDER = 'replica/src/core/parts/quiet-clerks/forwarder.ts'

export const QUIET_MUTANTS: readonly Mutant[] = [
  {
    name: 'quiet clerk stays at a home that is cut off',
    rule: 'K2',
    edits: [{ file: POLICY, find: 'this.#waitedMs += isActive ? tickMs : tickMs + lateMs', replace: '' }],
    scenario: 'home-is-cut-off',
    seeds: 2,
  },
  {
    name: 'quiet clerk leaves a frozen home too late',
    rule: 'K2',
    edits: [
      {
        file: POLICY,
        find: 'this.#waitedMs += isActive ? tickMs : tickMs + lateMs',
        replace: 'this.#waitedMs += tickMs / 3',
      },
    ],
    scenario: 'home-freezes',
    seeds: 2,
  },
  {
    name: 'quiet clerk waits for a home that was killed',
    rule: 'K2',
    edits: [
      { file: POLICY, find: 'if (id === state.home.id)', replace: 'if (id === state.home.id) return; if (false)' },
    ],
    scenario: 'backup-is-killed-under-locks',
    seeds: 2,
  },
  {
    name: 'clerk that can wait stays at a home that is cut off',
    rule: 'K2',
    edits: [{ file: POLICY, find: 'this.#waitedMs / renewalMs', replace: '0' }],
    scenario: 'home-is-cut-off-under-locks',
    seeds: 2,
  },
  {
    name: 'member forwards no renewals',
    rule: 'K3',
    edits: [{ file: FORWARDER, find: 'role.drain?.target === options.id', replace: 'true' }],
    scenario: 'quiet-clients-survive-failures',
    seeds: 1,
  },
]
