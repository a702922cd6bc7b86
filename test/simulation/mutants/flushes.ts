// One mutant for each flush and each directory sync of a replica's store.
import type { Mutant, StoreRunName } from './mutant.ts'

type Removal = readonly [name: string, find: string, replace?: string]

const SEEDS = 300

function removals(rule: string, scenario: StoreRunName, file: string, list: readonly Removal[]): Mutant[] {
  return list.map(([name, find, replace = '']) => ({
    name: `no flush of ${name}`,
    rule,
    edits: [{ file: `replica/src/shell/${file}.ts`, find, replace }],
    scenario,
    seeds: SEEDS,
  }))
}

export const FLUSH_MUTANTS: readonly Mutant[] = [
  ...removals('R2', 'log-alone', 'log/segment-files', [
    ['the records in a reopened segment', "'read' : 'durable'", "'read' : 'write'"],
    ['the records in a new segment', "fs.open(path, 'durable')", "fs.open(path, 'write')"],
    ['a prepared segment', 'await file.flush()'],
    ["a segment's name", 'await fs.syncDirectory(this.dir)'],
    ['the data directory', 'await fs.syncDirectory(dirname(this.dir))'],
  ]),
  ...removals('R2', 'log-alone', 'log/open-segments', [
    ['the last write of a killed process', '?.writeLastAgain()'],
    ['the zeros over a torn write', 'segment.cutTorn()', ';'],
  ]),
  ...removals('M10', 'log-alone', 'store/set-aside', [
    ["the name of set-aside's directory", 'await fs.syncDirectory(dataDir)'],
    ['the records that are set aside', 'await file.flush()'],
    ['the name of records that are set aside', 'await fs.syncDirectory(dir)'],
  ]),
  ...removals('V5', 'values-alone', 'store/lmdb/shrinkable-lmdb', [
    ["lmdb's emptied record of transactions", 'await written.flush()'],
    ["the name of lmdb's copy", 'await fs.syncDirectory(dirname(path))'],
  ]),
  ...removals('PROTOCOL 7', 'journal-alone', 'store/journal/journal-files', [
    ["the journal's newest file", 'await this.#current?.handle.flush()'],
    ["the journal's full file", '        .flush()\n', '        .write([], 0)\n'],
    ['a repaired block', 'next = file.at + file.length\n        await handle.flush()', 'next = file.at + file.length'],
    ['a copied block', 'await handle.truncate(length)\n      await handle.flush()', 'await handle.truncate(length)'],
    ["the names of the journal's files", '[this.#dir, dirname(this.#dir)]', '[dirname(this.#dir)]'],
    ["the removal of the journal's replaced files", 'this.#files.some(isReplaced)', 'false'],
    ['the names that a killed process has left in the journal', 'Durable = this.#files.length === 0', 'Durable = true'],
    ["the name of the journal's directory", '[this.#dir, dirname(this.#dir)]', '[this.#dir]'],
  ]),
  ...removals('V2', 'values-alone', 'values/value-files', [
    ['the newest value file', 'await this.current?.handle.flush()'],
    ['a full value file', 'file.handle.flush().catch(', 'Promise.resolve().catch('],
    ['the names of the value files', '[this.dir, dirname(this.dir)]', '[dirname(this.dir)]'],
    ["the name of the values' directory", '[this.dir, dirname(this.dir)]', '[this.dir]'],
    ['the mark of kept values', '.close()\n      await this.#fs.syncDirectory(this.dir)', '.close()'],
  ]),
  ...removals('V4', 'values-alone', 'values/value-files', [
    ['a compacted file', 'await file.handle.flush()'],
    ["a compacted file's name", 'handle.close()\n    await this.#fs.syncDirectory(this.dir)', 'handle.close()'],
    ['the name that a killed compaction has left', 'removed.\n    await this.#fs.syncDirectory(this.dir)', ''],
  ]),
  ...removals('V6', 'values-alone', 'values/value-files', [
    ['a restored value file', 'await copy.handle.flush()'],
    ["a restored value file's name", 'handle.close()\n      await this.#syncNames()', 'handle.close()'],
  ]),
  ...removals('V6', 'values-alone', 'values/value-file', [['a restored index', 'await this.handle.flush()']]),
]
