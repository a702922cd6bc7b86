// Mutants of watches: which changes are sent, what a checkpoint carries, and how a watcher resumes.
import type { Mutant } from './mutant.ts'

/** Each mutant disables one rule of watches. */
export const WATCH_MUTANTS: readonly Mutant[] = [
  {
    name: 'changes above the commit index leave',
    rule: 'I7',
    edits: [
      {
        file: 'replica/src/core/parts/watches/scan.ts',
        find: 'if (index >= commitIndex)',
        replace: 'if (false)',
      },
    ],
    scenario: 'watched-while-a-disk-is-slow',
    seeds: 3,
  },
  {
    name: 'checkpoint forgets the journal',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/src/core/storage/snapshot/snapshot-loader.ts',
        find: 'journal.resume(decodeMark(mark))',
        replace: 'journal.floor = 1',
      },
    ],
    scenario: 'new-member-serves-the-past',
    seeds: 2,
  },
  {
    name: 'watch begins behind what its client wrote',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watch-start.ts',
        find: 'own = Math.min(own, index)',
        replace: '',
      },
    ],
    scenario: 'written-in-the-turn-of-the-watch',
    seeds: 3,
  },
  {
    name: 'watch begins before its client knows what it wrote',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watch-start.ts',
        find: 'if (open)',
        replace: 'if (false)',
      },
    ],
    scenario: 'primary-is-heard-late',
    seeds: 3,
  },
  {
    name: 'now is what a member has that may be cut off',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'replica/src/core/parts/watches/watches.ts',
        find: 'else if (this.#lease.valid(s.step.now))',
        replace: 'else if (true)',
      },
    ],
    scenario: 'asked-at-a-member-that-is-cut-off',
    seeds: 3,
  },
  {
    name: 'resumption repeats a change',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watches.ts',
        find: 'from: watch.next,',
        replace: 'from: Math.max(0, watch.next - 1),',
      },
    ],
    scenario: 'watchers-lose-their-connections',
    seeds: 3,
  },
  {
    name: 'resumption skips a change',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watches.ts',
        find: 'from: watch.next,',
        replace: 'from: watch.next === 0 ? 0 : watch.next + 1,',
      },
    ],
    scenario: 'watchers-lose-their-connections',
    seeds: 3,
  },
  {
    name: 'resumption within an entry begins it anew',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watches.ts',
        find: 'watch.skip = watch.partial',
        replace: 'watch.skip = 0',
      },
    ],
    scenario: 'entry-is-told-in-part',
    seeds: 2,
  },
  {
    name: 'repeated changes of a watch return no credit',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watches.ts',
        find: 'this.#onConsumed(watch, bytes - sizeOf(fresh))',
        replace: 'watch.consumed += bytes - sizeOf(fresh)',
      },
    ],
    scenario: 'entry-is-told-in-part',
    seeds: 3,
  },
  {
    name: 'watch joins the live scan within its first entry',
    rule: 'PROTOCOL 9 watch',
    edits: [{ file: 'replica/src/core/parts/watches/watches.ts', find: ' && !this.#stoppedEarly)', replace: ')' }],
    scenario: 'watch-begins-within-a-large-entry',
    seeds: 3,
  },
  {
    name: 'watch skips a block whose summary is longer than its prefix',
    rule: 'PROTOCOL 9 watch',
    edits: [
      { file: 'replica/src/core/parts/watches/scan.ts', find: ' || this.#groupsOf(prefix).length > 0', replace: '' },
    ],
    scenario: 'journal-arrives-with-a-snapshot',
    seeds: 3,
  },
  {
    name: 'member that is left out keeps its watchers',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'replica/src/core/parts/watches/watches.ts',
        find: '#endAll(): void {',
        replace: '#endAll(): void { return;',
      },
      // A quiet clerk would also leave because its home sends it away (K2).
      {
        file: 'replica/src/core/parts/quiet-clerks/attached.ts',
        find: 'onAttach(connection: ConnectionId, epoch: Epoch): void {',
        replace: 'onAttach(connection: ConnectionId, epoch: Epoch): void { return;',
      },
    ],
    scenario: 'members-are-replaced-under-watchers',
    seeds: 2,
  },
  {
    name: 'now is the beginning of the log',
    rule: 'PROTOCOL 9 watch',
    edits: [
      {
        file: 'clerk/src/client/watches.ts',
        find: 'from: watch.next,',
        replace: 'from: watch.next || 1,',
      },
    ],
    scenario: 'new-client-watches-what-has-a-past',
    seeds: 1,
  },
  {
    name: 'now is what the client saw last',
    rule: 'PROTOCOL 9 watch',
    edits: [
      { file: 'clerk/src/client/watches.ts', find: 'watch.next = next', replace: 'this.seen = watch.next = next' },
      {
        file: 'clerk/src/client/watches.ts',
        find: 'from: watch.next,',
        replace: 'from: watch.next || (this.seen ?? 0),',
      },
    ],
    scenario: 'idle-client-watches-again',
    seeds: 1,
  },
]
