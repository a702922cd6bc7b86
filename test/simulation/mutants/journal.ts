// Mutants of the journal: when it is durable, where it continues after a restart, and how it reaches a new member.
import type { Mutant } from './mutant.ts'

const CRASHES = 'journal-is-torn-by-crashes'
const TRANSFER = 'journal-arrives-with-a-snapshot'

function mutant(name: string, scenario: string, file: string, find: string, replace: string, seeds = 2): Mutant {
  const edits = [{ file: `replica/src/core/${file}.ts`, find, replace }]
  return { name, rule: 'PROTOCOL 7 journal', edits, scenario, seeds }
}

export const JOURNAL_MUTANTS: readonly Mutant[] = [
  mutant(
    'a snapshot does not wait for its journal',
    CRASHES,
    'parts/snapshots/snapshot-writer',
    'this.#marks === undefined',
    'false',
  ),
  mutant(
    'a purge leaves old values readable',
    'history-is-purged',
    'journal/journal',
    'Math.max(this.undoFloor, keptFrom)',
    'this.undoFloor',
  ),
  mutant(
    'no snapshot follows a purge',
    'history-is-purged',
    'parts/snapshots/snapshots',
    'log.snapshotIndex <= purged.at',
    'false',
  ),
  mutant(
    'a purge leaves its values in the open block',
    'purged-values-reach-no-new-member',
    'journal/journal',
    'open.lastIndex >= keptFrom',
    'false',
  ),
  mutant(
    'a purge drops the changes that watches are about to receive',
    'purges-end-no-watch-that-keeps-up',
    'journal/undelivered',
    'block.at + block.length > this.watchedFrom',
    'false',
  ),
  mutant(
    'purged changes stay after their delivery',
    'purges-end-no-watch-that-keeps-up',
    'parts/watches/watches',
    'this.#log.releaseUndelivered(',
    'void (',
    6,
  ),
  mutant(
    'the history is copied with its values expanded',
    'history-is-copied-with-each-value-once',
    'parts/history/backfill',
    '!this.#packed.isPossible',
    'true',
  ),
  mutant(
    'a replaced value of the history is copied twice',
    'history-is-copied-with-each-value-once',
    'parts/history/held-values',
    'hasRoom && version',
    'false && version',
  ),
  mutant(
    'a restart discards the values of copied history',
    'copy-of-the-history-is-interrupted-by-crashes',
    'parts/history/packed-copy',
    "op: 'keepValues', end",
    "op: 'keepValues', end: 0",
  ),
  mutant(
    'no snapshot follows the values of copied history',
    'copy-of-the-history-is-followed-by-a-crash',
    'parts/snapshots/snapshots',
    'values.keptEnd > values.snapshotEnd',
    'false',
  ),
  mutant(
    'a snapshot reclaims the values of a span that is being stored',
    'history-is-copied-while-its-values-are-replaced',
    'journal/journal-writes',
    "request.op === 'sync' && this.#held !== undefined",
    'false',
  ),
  mutant('the journal is never synced', CRASHES, 'journal/journal-io', "{ op: 'sync', id }", "{ op: 'keep', id }"),
  mutant(
    'a restart forgets the open block',
    CRASHES,
    'journal/journal',
    'this.#free = bytes.length - open.length',
    'this.#end -= open.length; open.length = 0; this.#free = bytes.length',
  ),
  {
    ...mutant('a copied block is not stored', TRANSFER, 'parts/history/backfill', 'span.fetchedBytes === 0', 'true'),
    rule: 'H2',
  },
  mutant(
    'only one server is asked for a block',
    'journal-is-repaired',
    'parts/history/block-fetcher',
    'sources.length === 0',
    'refusers.size > 0',
  ),
  mutant(
    'the scrub drops the history before a lost block',
    'scrub-keeps-a-lost-block',
    'parts/history/backfill',
    'block.at >= this.#uncopiedTo',
    'false',
  ),
  {
    name: 'the last holder of the history is removed',
    rule: 'H3',
    edits: [
      { file: 'configsvc/src/core/attempt/history-handover.ts', find: "plan.cause === 'operator'", replace: 'false' },
    ],
    scenario: 'last-holder-of-the-history-is-replaced',
    seeds: 2,
  },
  {
    name: 'the last holder of the history exits at once',
    rule: 'H4',
    edits: [
      { file: 'configsvc/src/core/group/controller.ts', find: 'isHistoryNeeded(this.detector, id)', replace: 'false' },
    ],
    scenario: 'last-holder-of-the-history-shuts-down',
    seeds: 6,
  },
  {
    ...mutant(
      'a returning member deletes its history',
      'returning-member-keeps-its-history',
      'parts/transfer/incoming-journal',
      'from < to',
      'false',
    ),
    rule: 'H2',
  },
  {
    ...mutant('a block is not verified', 'journal-is-damaged', 'journal/journal-io', '=== block.crc', '>= 0'),
    rule: 'H1',
  },
  mutant(
    'a transfer leaves out the journal',
    TRANSFER,
    'parts/transfer/source',
    'stored.journal === undefined',
    'true',
  ),
  mutant(
    'a received journal is not synced',
    TRANSFER,
    'parts/transfer/incoming-journal',
    "op: 'sync'",
    "op: 'drop', below: 0",
  ),
  mutant(
    'a spare without journal files receives no changes',
    'older-program-receives-the-history',
    'storage/snapshot/snapshot-loader',
    'return this.#changes.add(piece)',
    'return',
  ),
]
