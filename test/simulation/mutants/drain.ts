// Mutants of planned changes (PROTOCOL 2.2).
import type { Mutant } from './mutant.ts'

const CORE = 'replica/src/core'

export const DRAIN_MUTANTS: readonly Mutant[] = [
  {
    // In this mutant, the primary reports that it has drained its epoch, but continues to admit writes.
    name: 'drained primary admits',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: `${CORE}/parts/writes/proposer.ts`,
        find: 'role.running && !role.draining &&',
        replace: 'role.running &&',
      },
      {
        file: `${CORE}/parts/epochs/seal.ts`,
        find: 'this.promise(epoch)\n' + "    this.#answer(to, epoch, '')",
        replace:
          'const { meta } = this.#s.role\n' +
          'this.#s.role.meta = { ...meta, sealedFor: epoch }\n' +
          "this.#answer(to, epoch, '')\n" +
          'this.#s.role.meta = meta',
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
        file: `${CORE}/parts/epochs/drain.ts`,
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
        file: `${CORE}/parts/epochs/drain.ts`,
        find: 'return s.step.now >= drain.until && !this.#namesOnly',
        replace:
          'if (s.step.now < drain.until) return false\n' +
          'if (s.role.sealed && s.role.primary === s.options.id) {\n' +
          '  s.role.meta.sealedFor = s.role.meta.epoch\n' +
          '  s.role.becomePrimary()\n' +
          '  this.#replication.begin(s.log.nextIndex)\n' +
          '}\n' +
          'return true',
      },
      {
        file: `${CORE}/parts/epochs/drain.ts`,
        find: 'return drain === undefined || this.#namesOnly ? Infinity : drain.until',
        replace: 'return drain === undefined ? Infinity : drain.until',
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
      { file: `${CORE}/parts/writes/primary.ts`, find: 'if (s.recovered.meta.claim === epoch)', replace: 'if (false)' },
      { file: `${CORE}/parts/health/report.ts`, find: 's.recovered.meta.claim === meta.epoch', replace: 'false' },
    ],
    scenario: 'drained-and-restarted-and-asked-again',
    seeds: 3,
  },
]
