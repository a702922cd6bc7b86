// Mutants of planned changes (PROTOCOL 2.2).
import type { Mutant } from './mutant.js'

const CORE = 'replica/dist/core'

export const DRAIN_MUTANTS: readonly Mutant[] = [
  {
    // In this mutant, the primary reports that it has drained its epoch, but continues to admit writes.
    name: 'drained primary admits',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: `${CORE}/parts/writes/proposer.js`,
        find: 'role.running && !role.draining &&',
        replace: 'role.running &&',
      },
      {
        file: `${CORE}/parts/epochs/seal.js`,
        find: `this.promise(epoch);
        this.#answer(to, epoch, '');`,
        replace: `const { meta } = this.#s.role;
        this.#s.role.meta = { ...meta, sealedFor: epoch };
        this.#answer(to, epoch, '');
        this.#s.role.meta = meta;`,
      },
    ],
    scenario: 'handed-over-under-load',
    seeds: 3,
  },
  {
    name: 'drained before all is committed',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: `${CORE}/parts/epochs/drain.js`,
        find: 's.role.leading && s.role.commitIndex === s.log.nextIndex',
        replace: 's.role.leading',
      },
    ],
    scenario: 'handed-over-under-load',
    seeds: 3,
  },
  {
    // In this mutant, the primary resumes leading when its drain times out, although its epoch was sealed in the
    // meantime.
    name: 'sealed primary admits again',
    rule: 'PROTOCOL 2.3',
    edits: [
      {
        file: `${CORE}/parts/epochs/drain.js`,
        find: 'return s.step.now >= drain.until && !this.#namesOnly;',
        replace: `if (s.step.now < drain.until) return false;
        if (s.role.sealed && s.role.primary === s.options.id) {
            s.role.meta.sealedFor = s.role.meta.epoch;
            s.role.becomePrimary();
            this.#replication.begin(s.log.nextIndex);
        }
        return true;`,
      },
      {
        file: `${CORE}/parts/epochs/drain.js`,
        find: 'return drain === undefined || this.#namesOnly ? Infinity : drain.until;',
        replace: 'return drain === undefined ? Infinity : drain.until;',
      },
    ],
    scenario: 'drained-and-sealed-and-asked-again',
    seeds: 3,
  },
  {
    // A drained primary replies before its seal is durable, so a restart can lose the seal. Only the primary's claim
    // (its durable record of having led the epoch) then keeps it from leading that epoch again. This mutant ignores the
    // claim, and does not report that the primary cannot lead.
    name: 'drained primary resumes its epoch',
    rule: 'PROTOCOL 2.7',
    edits: [
      { file: `${CORE}/parts/writes/primary.js`, find: 'if (s.recovered.meta.claim === epoch)', replace: 'if (false)' },
      { file: `${CORE}/parts/health/report.js`, find: 's.recovered.meta.claim === meta.epoch', replace: 'false' },
    ],
    scenario: 'drained-and-restarted-and-asked-again',
    seeds: 3,
  },
]
