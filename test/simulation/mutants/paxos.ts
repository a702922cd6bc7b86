// Mutants of the Paxos register: acceptor, proposer and election (PROTOCOL 1, P1 to P5).
import type { Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'
const ACCEPTOR = `${CORE}/register/acceptor.ts`
const PROPOSER = `${CORE}/register/proposer.ts`
const ELECTION = `${CORE}/register/election.ts`
const FORMATION = `${CORE}/register/formation.ts`
const NODE = `${CORE}/config-node.ts`

export const PAXOS_MUTANTS: readonly Mutant[] = [
  {
    name: 'acceptor promises a lower ballot',
    rule: 'P2',
    edits: [
      {
        file: ACCEPTOR,
        find: 'return this.#refuse(ballot)\n    const writes',
        replace: ';\n        const writes',
      },
    ],
    scenario: 'old-ballots-arrive-again',
    seeds: 1,
  },
  {
    name: 'acceptor accepts in a lower ballot',
    rule: 'P1',
    edits: [
      {
        file: ACCEPTOR,
        find: 'return this.#refuse(ballot)\n    const { group }',
        replace: ';\n        const { group }',
      },
    ],
    scenario: 'old-ballots-arrive-again',
    seeds: 1,
  },
  {
    name: 'acceptor confirms a lower ballot',
    rule: 'P4',
    edits: [{ file: ACCEPTOR, find: 'return { ...this.#refuse(ballot), learned: [] }', replace: ';' }],
    scenario: 'old-ballots-arrive-again',
    seeds: 1,
  },
  {
    name: 'acceptor goes back to an older version',
    rule: 'P1',
    edits: [{ file: ACCEPTOR, find: 'if (held.version > version)', replace: 'if (false)' }],
    scenario: 'old-proposals-arrive-again',
    seeds: 1,
  },
  {
    name: 'promise before durable',
    rule: 'PROTOCOL 1',
    edits: [
      {
        file: NODE,
        find: 'this.#writes.after(this.#now, answer.writes, () => this.#out.send(from.id, answer.reply))',
        replace: 'this.#writes.after(this.#now, answer.writes, () => {}); this.#out.send(from.id, answer.reply)',
      },
    ],
    scenario: 'next-leader-has-missed-a-value',
    seeds: 1,
  },
  {
    name: 'acceptance before durable',
    rule: 'PROTOCOL 1',
    edits: [
      {
        file: NODE,
        find: 'this.#writes.after(this.#now, answer.writes, send)',
        replace: 'this.#writes.after(this.#now, answer.writes, () => {}), send()',
      },
    ],
    scenario: 'old-proposals-arrive-again',
    seeds: 1,
  },
  {
    name: 'promise hides the accepted value',
    rule: 'P2',
    edits: [
      {
        file: NODE,
        find: '() => this.#out.send(from.id, answer.reply))',
        replace:
          "() => this.#out.send(from.id, 'accepted' in answer.reply ? { ...answer.reply, accepted: [] } : answer.reply))",
      },
    ],
    scenario: 'next-leader-has-missed-a-value',
    seeds: 1,
  },
  {
    name: 'value of another ballot taken for chosen',
    rule: 'P1',
    edits: [{ file: ACCEPTOR, find: ' || !sameBallot(held.ballot, ballot)', replace: '' }],
    scenario: 'two-values-under-one-version',
    seeds: 1,
  },
  {
    name: 'chosen by a minority',
    rule: 'P1',
    edits: [
      {
        file: PROPOSER,
        find: 'p === undefined || !this.#host.electorate.isMajority(this.#holders)',
        replace: 'p === undefined || this.#holders.size === 0',
      },
    ],
    scenario: 'old-proposals-arrive-again',
    seeds: 1,
  },
  {
    name: 'acknowledgement of an older version counts',
    rule: 'P1',
    edits: [{ file: PROPOSER, find: 'if (version !== this.#newest?.version)', replace: 'if (false)' }],
    scenario: 'old-proposals-arrive-again',
    seeds: 1,
  },
  {
    name: 'elected by a minority',
    rule: 'P2',
    edits: [{ file: FORMATION, find: 'if (counted.size < majorityOf(voters))', replace: 'if (false)' }],
    scenario: 'promises-arrive-one-ballot-late',
    seeds: 1,
  },
  {
    name: 'promise of an earlier ballot counts',
    rule: 'P2',
    edits: [
      {
        file: ELECTION,
        find: ' || !sameBallot(this.#role.ballot, ballot)) return\n    this.#role.promises',
        replace: ') return; ballot = this.#role.ballot; this.#role.promises',
      },
    ],
    scenario: 'promises-arrive-one-ballot-late',
    seeds: 1,
  },
  {
    name: 'ballot announced before its own promise is durable',
    rule: 'PROTOCOL 1',
    edits: [
      {
        file: ELECTION,
        find: 'this.#host.promiseOwn(ballot, (promised) => {',
        replace: 'this.#sendPrepare(now); this.#host.promiseOwn(ballot, (promised) => {',
      },
    ],
    scenario: 'next-leader-has-missed-a-value',
    seeds: 1,
  },
  {
    name: 'leader adopts the lowest value',
    rule: 'P2',
    edits: [
      {
        file: FORMATION,
        find: 'compareAccepted(b, a)',
        replace: 'a.version - b.version',
      },
    ],
    scenario: 'next-leader-has-missed-a-value',
    seeds: 1,
  },
  {
    name: 'leader adopts by version alone',
    rule: 'P2',
    edits: [
      {
        file: FORMATION,
        find: 'compareAccepted(b, a)',
        replace: 'b.version - a.version',
      },
    ],
    scenario: 'two-values-under-one-version',
    seeds: 1,
  },
  {
    name: 'leader without a majority stays',
    rule: 'P5',
    edits: [
      { file: `${CORE}/leadership.ts`, find: 'this.#host.now - this.#rounds.confirmedSince >', replace: '0 >' },
      { file: `${CORE}/leadership.ts`, find: 'const steppingDownAt = ', replace: 'const steppingDownAt = Infinity + ' },
    ],
    scenario: 'two-values-under-one-version',
    seeds: 1,
  },
  {
    name: 'no pre-vote',
    rule: 'P5',
    edits: [{ file: ELECTION, find: 'if (majorityOf(this.#host.voters) === 1)', replace: 'if (true)' }],
    scenario: 'one-follower-cannot-hear-the-leader',
    seeds: 1,
  },
  {
    name: 'pre-vote granted beside a live leader',
    rule: 'P5',
    edits: [{ file: ELECTION, find: 'return contact === undefined ||', replace: 'return true ||' }],
    scenario: 'one-follower-cannot-hear-the-leader',
    seeds: 1,
  },
]
