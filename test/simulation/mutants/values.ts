// Mutants of the value files: when values are durable, that they are verified, and which of them are kept.
import type { Mutant } from './mutant.ts'

const STORE = 'journal/values/value-store'
const REPAIR = 'values-are-repaired'
const COLD = 'values-of-a-reply-are-cold'
const HISTORY = 'journal-arrives-with-a-snapshot-with-values'

function mutant(rule: string, name: string, scenario: string, [file, find, replace]: [string, string, string]): Mutant {
  return { name, rule, edits: [{ file: `replica/src/core/${file}.ts`, find, replace }], scenario, seeds: 3 }
}

export const VALUE_MUTANTS: readonly Mutant[] = [
  mutant('V1', 'the open block of a snapshot lacks its previous values', 'values-wait-for-a-full-disk', [
    'journal/journal-io',
    'open?.stored?.holes ?? []',
    '[]',
  ]),
  mutant('V4', 'a full disk keeps the log before the snapshot', 'a-full-disk-compacts-the-log', [
    'node/dispatch/health',
    'parts.snapshots.onHealth()',
    '',
  ]),
  mutant('V4', 'a full disk compacts the log after the snapshot too', 'a-full-disk-compacts-the-log', [
    'parts/snapshots/snapshots',
    "disk.write([{ kind: 'cutPrefix', below }]",
    "disk.write([{ kind: 'cutPrefix', below: log.nextIndex }]",
  ]),
  mutant('V4', 'a removed member keeps its disk full', 'a-removed-member-frees-its-full-disk', [
    'parts/snapshots/snapshots',
    '|| this.#freesSpaceToReturn',
    '',
  ]),
  mutant('V4', 'a block that a full disk has refused is forgotten', 'the-journal-waits-for-a-full-disk', [
    'journal/journal-writes',
    'isNoSpace === true',
    'false',
  ]),
  mutant('V4', 'a removed member is judged by its outdated state', 'a-removed-member-returns-after-deletes', [
    'parts/health/report',
    '{ copyBytes }',
    '{}',
  ]),
  mutant('V2', 'values are never synced', 'values-are-torn-by-crashes', [
    'journal/values/value-writer',
    "{ op: 'syncValues' }",
    "{ op: 'dropValues', from: 0, to: 0 }",
  ]),
  mutant('V2', 'a fetched chunk is stored before its values', 'values-arrive-with-a-snapshot', [
    'parts/transfer/incoming-values',
    'this.sync(',
    ';((then) => then())(',
  ]),
  mutant('V2', 'unwritten values are not written again', 'values-wait-for-a-full-disk', [
    'parts/values/conversion',
    'values.writer.flush()',
    '',
  ]),
  mutant('V3', 'values that are read at once are not verified', REPAIR, [
    'journal/values/value-loader',
    'this.#files.matches(value, into, at)',
    'true',
  ]),
  mutant('V3', 'values that are read in the background are not verified', REPAIR, [
    STORE,
    '!this.matches(gap, into, gap.at)',
    'false',
  ]),
  mutant('V3', 'repaired values get no snapshot', REPAIR, [
    'parts/scrub/value-repair',
    "this.#snapshots.demand('repairedValues')",
    ';',
  ]),
  mutant('V3', 'an overwritten value stays lost', 'values-are-lost', [STORE, 'this.lost.delete(address)', 'false']),
  mutant('V3', 'an open block that lacks a damaged value is ended early', 'values-are-damaged-and-overwritten', [
    'parts/history/block-source',
    'block.length < length',
    'true',
  ]),
  mutant('V3', 'an operation is logged before its values are loaded', COLD, [
    'parts/writes/load-ahead',
    'from === undefined',
    'true',
  ]),
  mutant('V3', 'an operation that needs a lost value is logged', 'values-of-an-operation-are-lost', [
    'parts/writes/operations',
    ' ?? lost',
    '',
  ]),
  mutant('V3', 'a branch that is not reached needs its values', 'values-of-an-unreached-branch-are-lost', [
    'parts/writes/load-ahead',
    'permit, true)',
    'permit)',
  ]),
  mutant('V3', 'only the first request is checked for lost values', 'values-of-an-unreached-branch-are-lost', [
    'parts/writes/load-ahead',
    'doubtful ?? load.to',
    'load.to',
  ]),
  mutant('V3', 'a peer supplies no value from a stored reply', 'values-of-a-replay-are-only-in-a-reply', [
    'parts/history/block-source',
    'name.reply',
    'undefined',
  ]),
  mutant(
    'V3',
    'no snapshot is taken for a replica that cannot apply its log',
    'values-of-a-replay-are-gone-in-an-idle-group',
    ['node/dispatch/servers', 'm.minIndex !== undefined', 'false'],
  ),
  mutant('V3', 'a stop leaves entries that read values in the log', 'values-of-an-entry-are-lost-after-a-stop', [
    'parts/snapshots/snapshots',
    'readsValues &&',
    'false &&',
  ]),
  mutant('V4', 'a rewritten file keeps only the first value of a run', HISTORY, [
    'journal/values/sweep',
    'Math.max(last.length, address + length - last.address)',
    'last.length',
  ]),
  mutant('V3', 'each lost value waits for a spare that is down', 'values-are-lost-while-a-spare-is-down', [
    'parts/history/block-fetcher',
    '=> this.#silent.has(id)',
    '=> false',
  ]),
  mutant('V3', 'a backup reads the values of each entry alone', 'values-of-a-burst-are-cold', [
    'journal/values/job-values',
    'this.upcoming()',
    '[]',
  ]),
  mutant(
    'V3',
    'the primary asks no peer for the values of an operation',
    'values-of-an-entry-are-damaged-on-every-member',
    ['parts/writes/load-ahead', 'all, onLoaded)', 'all, onLoaded, () => false)'],
  ),
  mutant('V3', 'an entry asks no peer for a value', 'values-of-a-replay-are-damaged-on-every-member', [
    'journal/values/job-values',
    '() => !this.#isQuery',
    '() => false',
  ]),
  mutant('V3', 'a peer supplies no value from its history', 'values-of-a-replay-are-only-in-the-history', [
    'parts/values/value-source',
    'while (blocks.length > 0)',
    'while (false)',
  ]),
  mutant('V3', 'each search reads the whole history', 'history-is-searched-once-for-a-lost-value', [
    'parts/values/value-source',
    'this.#giveFilter(block, bytes)',
    ';',
  ]),
  mutant('V3', 'concurrent searches read each block again', 'history-is-searched-once-for-a-lost-value', [
    'parts/values/value-source',
    'this.#reads.set(block, waiters)',
    '',
  ]),
  mutant('V3', 'a replica that cannot apply its log takes no snapshot', 'values-of-a-replay-are-gone', [
    'parts/epochs/learn',
    's.state.rebuildAfter !== undefined',
    'false',
  ]),
  mutant('V3', 'a token change behind a waiting entry is acknowledged', 'values-delay-a-token-change', [
    'parts/writes/backup',
    '!this.#s.due.owesTokenChange',
    'true',
  ]),
  mutant('V4', 'the values of the open block are reclaimed', HISTORY, [
    'journal/journal-io',
    'mark(open?.stored?.gaps)',
    'mark()',
  ]),
  mutant('V3', 'a backup keeps reads while its entry waits', 'values-delay-no-reader', [
    'parts/inbox/inbox',
    'READS.maxValueWaitMs',
    'Infinity',
  ]),
  mutant('V6', 'the history is not scrubbed', 'values-are-scrubbed', [
    'parts/scrub/checks',
    '(part.damaged.length > 0)',
    '(false)',
  ]),
  mutant('V6', 'verify overlooks missing history', 'history-is-verified-after-a-restart', [
    'parts/scrub/scrub',
    'this.#backfill.isActive',
    'false',
  ]),
  mutant('V6', 'a restart begins the scrub again', 'values-are-scrubbed-across-restarts', [
    'parts/scrub/scrub',
    'let { cursor } = pass',
    'let cursor = FIRST_PIECE',
  ]),
  mutant('V7', 'a lost value ends a transfer', 'values-are-lost-before-a-failover', [
    'parts/transfer/outgoing-values',
    'if (missing.length === 0)',
    'if (missing.length > 0) return then(undefined); else',
  ]),
  mutant('V7', 'a lost value arrives as zeros', 'values-are-lost-before-a-failover', [
    'storage/snapshot/chunk-packer',
    '{ ...gap, crc }',
    'gap',
  ]),
  mutant('V5', 'moved values get no snapshot', 'values-are-converted', [
    'parts/values/conversion',
    "this.#snapshots.demand('movedValues')",
    ';',
  ]),
]
