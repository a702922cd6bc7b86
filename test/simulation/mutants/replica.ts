// Mutants of the replica core and the clerk (PROTOCOL 2.7, 4, 5, 6).
import type { Mutant } from './mutant.ts'

const CORE = 'replica/src/core'

export const REPLICA_MUTANTS: readonly Mutant[] = [
  {
    // In this mutant, a backup acknowledges a record as soon as it has appended the record, before the record is
    // durable.
    name: 'ack before durable',
    rule: 'R2',
    edits: [
      {
        file: `${CORE}/parts/writes/backup.ts`,
        find: 'const durableIndex = s.disk.durableIndex',
        replace: 'const durableIndex = s.log.nextIndex',
      },
      {
        file: `${CORE}/parts/writes/backup.ts`,
        find: 'this.#early.delete(header.firstIndex)',
        replace: 'this.#early.delete(header.firstIndex); this.#ackDue = true',
      },
    ],
    scenario: 'one-slow-disk-then-failover',
    seeds: 3,
  },
  {
    name: 'chain committed record by record',
    rule: 'R8',
    edits: [
      {
        file: `${CORE}/parts/writes/chains.ts`,
        find: 'Math.min(durable, this.#ranges[0]!.from)',
        replace: 'durable',
      },
    ],
    scenario: 'failover-inside-a-chain',
    seeds: 2,
  },
  {
    name: 'snapshot inside a chain',
    rule: 'R8',
    edits: [
      {
        file: `${CORE}/state/continued-record.ts`,
        find: 'isOpenIn(epoch: Epoch): boolean {',
        replace: 'isOpenIn(epoch: Epoch): boolean { return false;',
      },
    ],
    scenario: 'snapshot-due-inside-a-chain',
    seeds: 12,
  },
  {
    name: 'majority instead of all',
    rule: 'R3',
    edits: [
      {
        file: `${CORE}/parts/writes/replication.ts`,
        find: 's.role.commitUpTo(this.#chains.wholeUpTo(least))',
        replace:
          'const all = [s.disk.durableIndex, ...this.#backups.map((b) => b.durable)].sort((x, y) => y - x)\n' +
          's.role.commitUpTo(all[Math.floor(all.length / 2)])',
      },
    ],
    scenario: 'one-slow-disk-then-failover',
    seeds: 3,
  },
  {
    name: 'no lease check',
    rule: 'PROTOCOL 4 (a)',
    edits: [
      {
        file: `${CORE}/parts/reads/reads.ts`,
        find: 'const leased = this.#lease.valid(s.step.now)',
        replace: 'const leased = true',
      },
    ],
    scenario: 'reader-stays-with-a-lost-member',
    seeds: 3,
  },
  {
    // In this mutant, a read that was waiting for a new epoch is answered without further checks, even if that epoch
    // never became active.
    name: 'read between epochs answered unasked',
    rule: 'PROTOCOL 4',
    edits: [
      {
        file: `${CORE}/parts/reads/reads.ts`,
        find: 'if (mayWait && ',
        replace: 'if (!mayWait) return this.#answer(connection, m, 0); if (',
      },
    ],
    scenario: 'epoch-that-never-ran',
    seeds: 3,
  },
  {
    // In this mutant, a replica ignores a suspension of its host. Its monotonic clock was stopped, so an expired lease
    // appears to be still valid.
    name: 'lease outlives a sleep',
    rule: 'PROTOCOL 3 guards',
    edits: [
      { file: `${CORE}/parts/lease.ts`, find: 'this.#doubtMs = doubtMs', replace: '' },
      { file: `${CORE}/parts/lease.ts`, find: 'if (jumpedMs > READS.jumpMs)', replace: 'if (false)' },
    ],
    scenario: 'member-sleeps-and-is-left-out',
    seeds: 1,
  },
  {
    name: 'no commit wait',
    rule: 'PROTOCOL 4 (c)',
    edits: [
      { file: `${CORE}/parts/reads/queries.ts`, find: 'if (s.role.commitIndex >= dep) {', replace: 'if (true) {' },
    ],
    scenario: 'one-slow-disk-then-failover',
    seeds: 3,
  },
  {
    name: 'commit wait off by one',
    rule: 'PROTOCOL 4 (b)',
    edits: [
      {
        file: `${CORE}/parts/reads/queries.ts`,
        find: 'const dep = Math.max(1 + version, atLeast)',
        replace: 'const dep = Math.max(version, atLeast)',
      },
    ],
    scenario: 'newest-value-dies-with-its-primary',
    seeds: 3,
  },
  {
    // In this mutant, the replica returns the last committed answer to a query instead of waiting for a pending write
    // to commit.
    name: 'last-committed reads',
    rule: 'PROTOCOL 4 (c)',
    edits: [
      {
        file: `${CORE}/parts/reads/queries.ts`,
        find: 'if (s.role.commitIndex >= dep) {',
        replace: `const query = m.ops.buffer.slice(start, at).join();
            this.committed ??= new Map();
            const last = this.committed.get(query);
            if (s.role.commitIndex >= dep) this.committed.set(query, ready.buffer.slice(head + 8, ready.length));
            else if (last !== undefined) {
                ready.length = head;
                const place = ready.grow(8);
                writeU32(ready.buffer, place, i);
                writeU32(ready.buffer, place + 4, last.length);
                ready.raw(last);
                readyCount++;
                continue;
            }
            if (s.role.commitIndex >= dep) {`,
      },
    ],
    scenario: 'backup-does-not-hear-of-the-commit',
    seeds: 3,
  },
  {
    name: 'ping in an epoch that never ran',
    rule: 'PROTOCOL 2.7, 4',
    edits: [
      { file: `${CORE}/parts/reads/ping.ts`, find: '!isLogComplete', replace: 'false' },
      {
        file: `${CORE}/parts/reads/ping.ts`,
        find: 's.role.activated && !s.role.sealed && !s.role.reloading',
        replace: '!s.role.sealed && !s.role.reloading',
      },
      {
        file: `${CORE}/parts/reads/ping.ts`,
        find: 'if (!s.role.running)',
        replace: 'if (s.role.sealed || s.role.reloading)',
      },
      {
        file: `${CORE}/parts/reads/ping.ts`,
        find: 'm.epoch !== s.role.meta.epoch ||\n      !s.role.isMember(from)\n    )',
        replace: 'm.epoch !== s.role.meta.epoch)',
      },
      {
        file: `${CORE}/parts/reads/reads.ts`,
        find: 'if (!s.role.activated || !this.#stillChosen())',
        replace: 'if (!this.#stillChosen())',
      },
      {
        file: `${CORE}/parts/epochs/install.ts`,
        find: 's.role.deactivate()',
        replace: 's.role.deactivate(m.members.map((server) => server.id))',
      },
      { file: `${CORE}/services/epoch-state.ts`, find: 'deactivate()', replace: 'deactivate(members = [])' },
      {
        file: `${CORE}/services/epoch-state.ts`,
        find: 'this.#change({}, SPARE)',
        replace: 'this.#change({}, { ...SPARE, members })',
      },
    ],
    scenario: 'epoch-that-never-ran',
    seeds: 3,
  },
  {
    name: 'start not committed by activation',
    rule: 'C2',
    edits: [
      {
        file: `${CORE}/parts/epochs/membership.ts`,
        find: 's.role.commitUpTo(configuration.start)',
        replace: '',
      },
    ],
    scenario: 'idle-after-a-failover',
    seeds: 3,
  },
  {
    name: 'seal not durable',
    rule: 'PROTOCOL 2.3',
    edits: [
      {
        file: `${CORE}/parts/epochs/seal.ts`,
        find: 's.disk.whenDurable(() => {',
        replace: ';[0].forEach(() => {',
      },
    ],
    scenario: 'one-slow-disk-then-failover',
    seeds: 3,
  },
  {
    // In this mutant, a restarted primary leads its old epoch again. It also does not tell the config service that it
    // cannot lead.
    name: 'primary resumes its epoch',
    rule: 'PROTOCOL 2.7',
    edits: [
      { file: `${CORE}/parts/writes/primary.ts`, find: 'if (s.recovered.meta.claim === epoch)', replace: 'if (false)' },
      { file: `${CORE}/parts/health/report.ts`, find: 's.recovered.meta.claim === meta.epoch', replace: 'false' },
    ],
    scenario: 'primary-restarts-at-once',
    seeds: 3,
  },
  {
    name: 'duplicate before commit',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: `${CORE}/parts/writes/pending-replies.ts`,
        find: 'const committed = index < this.#s.role.commitIndex',
        replace: 'const committed = true',
      },
    ],
    scenario: 'sent-again-before-commit',
    seeds: 3,
  },
  {
    name: 'no de-duplication',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: `${CORE}/state/clerk-session.ts`,
        find: 'out.knownTo = clamp(next, out.staleTo, end)',
        replace: 'out.knownTo = out.staleTo',
      },
    ],
    scenario: 'sent-again-before-commit',
    seeds: 3,
  },
  {
    // In this mutant, when the caller of the newest request gives up, the next request reuses that request's id.
    name: 'skipped id reused',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'clerk/src/client/writes/session.ts',
        find: 'this.#window.abandon(call)',
        replace:
          'if (call.id === this.#window.nextId - 1) {\n' +
          '  this.#window.giveBack(call)\n' +
          '  this.#sender.rewind(call.id)\n' +
          "  return 'unknown'\n" +
          '}\n' +
          'this.#window.abandon(call)',
      },
      {
        file: 'clerk/src/client/writes/window.ts',
        find: 'complete(call: Call): void {',
        replace: `giveBack(call) {
        this.abandon(call);
        this.#ring[call.id % CLERK_WINDOW] = undefined;
        this.size--;
        this.nextId = call.id;
    }
    complete(call: Call): void {`,
      },
    ],
    scenario: 'given-up-and-another',
    seeds: 3,
  },
  {
    // A backup acknowledges a record before it has applied the record. A read that arrives in between must still see
    // the record's effects, and this mutant breaks that rule.
    name: 'reads before what is due',
    rule: 'PROTOCOL 4 (b)',
    edits: [
      {
        file: `${CORE}/services/replicated-state.ts`,
        find: 'this.#settle()\n    return this.#machine',
        replace: 'return this.#machine',
      },
      {
        file: `${CORE}/parts/reads/queries.ts`,
        find: 'const { machine, changes: journal } = s.state',
        replace: 'const { machine } = s.state, journal = s.recovered.changes',
      },
      {
        file: `${CORE}/parts/reads/reads.ts`,
        find: 'if (!due.advance() || due.isSpent)',
        replace:
          'if (due.any) return void Array.from(this.#queries.run(connection, m, permit, ageMs, atLeast, askedAt))\nif (false)',
      },
    ],
    scenario: 'one-slow-disk-then-failover',
    seeds: 10,
  },
  {
    // This mutant attributes every disk completion to the most recently started write, instead of to the oldest.
    name: 'disk completions reordered',
    rule: 'R2',
    edits: [
      {
        file: `${CORE}/services/disk-queue.ts`,
        find: 'const first = lane.shift()',
        replace: 'const first = lane.pop()',
      },
      {
        file: `${CORE}/services/disk-queue.ts`,
        find: 'first !== undefined && first.token === token',
        replace: 'first !== undefined',
      },
    ],
    scenario: 'handed-over-under-load',
    seeds: 3,
  },
  {
    name: 'ENTER repeated',
    rule: 'PROTOCOL 2.4',
    edits: [{ file: `${CORE}/parts/epochs/install.ts`, find: 'if (m.epoch === epoch) {', replace: 'if (false) {' }],
    scenario: 'enter-comes-again',
    seeds: 3,
  },
  {
    // To find the common prefix of two logs, this mutant compares only their end indexes and ignores their epochs. Both
    // the planner and the transfer's source are patched.
    name: 'LWM-only delta',
    rule: 'D3',
    edits: [
      {
        file: `${CORE}/storage/log/plan-delta.ts`,
        find: 'let d = Math.min(source.next, target.next)',
        replace: 'return Math.min(source.next, target.next)\n' + 'let d = 0',
      },
      {
        file: `${CORE}/parts/transfer/source.ts`,
        find: 'if (m.from > s.log.nextIndex || s.role.epochAt(m.from - 1) !== m.fromEpoch)',
        replace: 'if (m.from > s.log.nextIndex)',
      },
    ],
    scenario: 'old-primary-returns-with-a-tail-of-its-own',
    seeds: 3,
  },
  {
    name: 'woken for a read that has gone',
    rule: 'PROTOCOL 4',
    edits: [
      {
        file: 'replica/src/core/parts/inbox/inbox.ts',
        find: 'get wakeAt(): Millis {',
        replace: 'get wakeAt(): Millis { if (this.#reads.gap.until > -Infinity) return this.#reads.gap.until;',
      },
      {
        file: 'replica/src/core/parts/inbox/inbox.ts',
        find: 'get isActive(): boolean {',
        replace: 'get isActive(): boolean { return true;',
      },
    ],
    scenario: 'reader-leaves-between-two-epochs',
    seeds: 2,
  },
  {
    name: 'woken for parts that wait for the next core',
    rule: 'I10',
    edits: [{ file: 'replica/src/core/parts/quiescence.ts', find: ' || this.#s.role.reloading', replace: '' }],
    scenario: 'slow-disk-cuts-the-tail-of-an-old-primary',
    seeds: 2,
  },
  {
    name: 'a change of role activates no part of the core',
    rule: 'I10',
    edits: [{ file: 'replica/src/core/services/epoch-state.ts', find: 'this.#onTransition()', replace: '' }],
    scenario: 'slow-disk-cuts-the-tail-of-an-old-primary',
    seeds: 1,
  },
]
