// Mutants of the etcd operations.
import type { Mutant } from './mutant.ts'

function mutant(name: string, file: string, find: string, replace: string): Mutant {
  const edits = [{ file: `vkv/src/core/${file}.ts`, find, replace }]
  return { name, rule: 'PROTOCOL 9 etcd', edits, scenario: 'etcd-clients-through-failovers', seeds: 1 }
}

export const ETCD_MUTANTS: readonly Mutant[] = [
  mutant('a step does not see the writes before it', 'etcd/txn', 'draft?.mayHaveChanged(span) === true', 'false'),
  mutant('the count of a past range is the current one', 'etcd/past-view', ' + search.surplus', ''),
  mutant('a deleted key keeps its version', 'store/etcd-state', 'this.#revisions.remove(row, index)', ';'),
  mutant('an event lacks the fields after its put', 'etcd/events', 'readMeta(b, undoAt + UNDO.head, kv)', ';'),
  mutant('a watcher joins a feed that has dropped its events', '../client/etcd/feed', 'next >= this.#first && ', ''),
  mutant('snapshots leave out the etcd tables', 'store/key-store', '...this.etcd.tables', '...[]'),
  mutant('a keep-alive does not renew a lease', 'etcd/apply', 'renew(index, store.elapsedMs,', 'renew(index, 0,'),
]
