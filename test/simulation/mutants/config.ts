// Mutants of the config service (PROTOCOL 1–3).
import type { Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'

export const CONFIG_MUTANTS: readonly Mutant[] = [
  {
    name: 'grant without confirm',
    rule: 'L2, P4',
    edits: [{ file: `${CORE}/group/controller.ts`, find: 'this.#host.afterRound(grant)', replace: 'grant()' }],
    scenario: 'deposed-leader-is-asked-for-leases',
    seeds: 3,
  },
  {
    // The linearizability checker finds a stale read.
    name: 'lease reads stay on',
    rule: 'L5',
    edits: [{ file: `${CORE}/attempt/reconfigure.ts`, find: '{ ...params, leaseReads }', replace: 'params' }],
    scenario: 'member-is-paused-with-its-clocks',
    seeds: 1,
  },
  {
    name: 'lease reads end within an epoch',
    rule: 'L5',
    edits: [
      { file: `${CORE}/group/operator-plans.ts`, find: 'leaseReads === chosen.params.leaseReads', replace: 'true' },
    ],
    scenario: 'member-is-paused-with-its-clocks',
    seeds: 1,
  },
  {
    name: 'grant although lease reads are off',
    rule: 'L5',
    edits: [{ file: `${CORE}/liveness/leases.ts`, find: '!chosen.params.leaseReads', replace: 'false' }],
    scenario: 'member-restarts-without-lease-reads',
    seeds: 3,
  },
  {
    name: 'no wait after election',
    rule: 'L4',
    edits: [
      {
        file: `${CORE}/liveness/leases.ts`,
        find: 'const byOthers = this.#electedAt + params.leaseMs',
        replace: 'const byOthers = -Infinity',
      },
    ],
    scenario: 'new-leader-is-asked-at-once',
    seeds: 3,
  },
  {
    name: 'no wait for the own grants',
    rule: 'L4',
    edits: [
      {
        file: `${CORE}/liveness/leases.ts`,
        find: 'granted === undefined ? -Infinity : granted + params.leaseMs',
        replace: '-Infinity',
      },
    ],
    scenario: 'member-is-cut-off-and-left-out',
    seeds: 3,
  },
  {
    name: 'a refused port says nothing',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${CORE}/liveness/detector.ts`, find: 'this.#known(id).goneAt = now', replace: '' }],
    scenario: 'primary-is-killed-and-its-port-refuses',
    seeds: 3,
  },
  {
    // This mutant takes a refused connection as proof that the replica no longer serves reads.
    name: 'no wait for the lease of one that seems to have ended',
    rule: 'L4',
    edits: [
      {
        file: `${CORE}/attempt/relinquish.ts`,
        find: '=> released.has(id) ||',
        replace: '=> released.has(id) || env.detector.goneAt(id) < Infinity ||',
      },
      {
        file: `${CORE}/attempt/relinquish.ts`,
        find: 'const dead = prev.members.filter((id) => !next.includes(id) && env.detector.silent(env.now, id))',
        replace: 'const dead = []',
      },
    ],
    scenario: 'holder-seems-to-have-ended',
    seeds: 3,
  },
  {
    // In this mutant, a reconfiguration attempt is abandoned while the Paxos proposal that activates its epoch is still
    // in flight.
    name: 'activation abandoned',
    rule: 'PROTOCOL 2.6',
    edits: [
      {
        file: `${CORE}/group/controller.ts`,
        find: "this.#update(wait.mutate, (value) => this.#resume({ kind: 'chosen', value }))",
        replace:
          "if (running.stage === 'activate') running.abandonAt = this.#host.now + 150\n" +
          'this.#host.update(wait.mutate, (value) => {\n' +
          "  if (this.#running === running) this.#resume({ kind: 'chosen', value })\n" +
          '})',
      },
      {
        file: `${CORE}/group/controller.ts`,
        find: 'const until = this.#running?.until',
        replace:
          'if (this.#running?.abandonAt <= this.#host.now)\n' +
          "  return this.#finish(this.#running, { kind: 'abandoned', reason: 'not chosen', failed: [], overtaken: false })\n" +
          'const until = this.#running?.until',
      },
    ],
    scenario: 'activation-on-its-way',
    seeds: 3,
  },
  {
    // In this mutant, a retried reconfiguration reuses the epoch number that an earlier attempt reserved.
    name: 'two checkpoints per epoch',
    rule: 'PROTOCOL 2.1',
    edits: [
      {
        file: `${CORE}/attempt/reconfigure.ts`,
        find: 'reservedEpoch: highestEpoch(env, s) + 1 }',
        replace: 'reservedEpoch: s.epoch + 1 }',
      },
    ],
    scenario: 'controller-dies-between-two-enters',
    seeds: 3,
  },
  {
    // In this mutant, a member that has lost the data of its epoch is still used as the source of the next epoch's
    // state. Neither the member nor the config leader rejects that choice.
    name: 'amnesia as source',
    rule: 'PROTOCOL 2.3',
    edits: [
      { file: 'replica/src/core/parts/epochs/seal.ts', find: 'if (epoch < m.prev)', replace: 'if (false)' },
      { file: `${CORE}/attempt/seal.ts`, find: 'if (a.ownEpoch < prev.epoch)', replace: 'if (false)' },
    ],
    scenario: 'member-comes-back-from-an-old-image',
    seeds: 3,
  },
  {
    // This mutant treats the value reported in the Paxos promises as already chosen. The set of config servers can then
    // change before a majority has accepted that value in the new ballot.
    name: 'config servers change before the recommit',
    rule: 'P3, P6',
    edits: [
      {
        file: `${CORE}/register/proposer.ts`,
        find: 'this.#propose(this.#first, () => {})',
        replace:
          'if (this.#first.version === 1) return this.#propose(this.#first, () => { })\n' +
          'this.chosen = this.#first\n' +
          'this.#holders = new Set(this.#host.electorate.servers.map((s) => s.storeId))\n' +
          'this.#host.onChosen(this.#first)\n' +
          'this.#pump()',
      },
    ],
    scenario: 'next-leader-changes-servers-at-once',
    seeds: 10,
  },
  {
    // In this mutant, a config server with a known id but a new, empty store may vote, although it has forgotten its
    // Paxos promises.
    name: 'empty store votes under its old id',
    rule: 'P6',
    edits: [
      {
        file: `${CORE}/register/formation.ts`,
        find: 's.id === sender.id && (!voters.formed || s.storeId === sender.storeId)',
        replace: 's.id === sender.id',
      },
    ],
    scenario: 'lost-store-is-asked-for-its-vote',
    seeds: 3,
  },
  {
    // In this mutant, one Paxos value both adds the new config server and removes the old one. The old and new
    // majorities then need not intersect.
    name: 'two config servers changed at once',
    rule: 'P6',
    edits: [
      {
        file: `${CORE}/config-server-changes.ts`,
        find: 'changed(this.#main, entry, null)',
        replace: 'changed(this.#main, entry, p.change.remove)',
      },
    ],
    scenario: 'server-takes-the-place-of-another',
    seeds: 1,
  },
  {
    // This mutant adds a config server as soon as it responds. The server's vote then counts although the server does
    // not hold the chosen value yet.
    name: 'added before it holds what is chosen',
    rule: 'P6',
    edits: [{ file: `${CORE}/config-server-changes.ts`, find: '!holdsAll || ', replace: '' }],
    scenario: 'values-reach-the-new-server-late',
    seeds: 1,
  },
  {
    name: 'members are unregistered like spares',
    rule: 'PROTOCOL 1 P7',
    edits: [
      { file: `${CORE}/group/operator-plans.ts`, find: 'if (next.length === members.length)', replace: 'if (true)' },
      { file: `${CORE}/group/operators.ts`, find: '(id) => !s.members.includes(id)', replace: '() => true' },
    ],
    scenario: 'lost-members-are-removed-and-return',
    seeds: 3,
  },
  {
    name: 'voters without addresses',
    rule: 'PROTOCOL 1 P6',
    edits: [
      {
        file: 'configsvc/src/core/config-node.ts',
        find: 'this.#meet(message.value.configServers)',
        replace: '',
      },
    ],
    scenario: 'new-servers-must-find-each-other',
    seeds: 3,
  },
]
