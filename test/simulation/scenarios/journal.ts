// Directed scenarios about the journal: crashes while it is being written, transfers, and a damaged disk.
import { Db } from '@coppice/vkv/core'
import { purgeHistory } from '@coppice/vkv/internal'
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { refusalOf, type Script, scripted } from '../kit/script.ts'

/** Blocks hold about 40 puts, nearly all are on the disk, and none is dropped. */
const PLAN = { changeLogBytes: 20_000, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 20_000 }
/** A sync then takes longer than a snapshot. */
const SLOW = 100

async function writeUntilCompacted(s: Script): Promise<void> {
  const client = s.client('writer')
  await client.puts('x', 60)
  // The changes of a lock have no undo parts.
  const db = new Db(s.client('holder').clerk, { text: s.c.text })
  await (await db.lock('l')).release()
  await db.close()
  await client.puts('x', 60)
  while (s.members.some((member) => member.view!.base === 1)) await client.puts('x', 20)
}

async function restart(s: Script, host: ReplicaHost): Promise<void> {
  host.crash()
  await s.sleep(50)
  host.start()
  expectWholeJournal(s, host)
}

const missingAt = (host: ReplicaHost): number => host.view?.journal.missingBytes ?? Infinity

async function expectCopied(s: Script, host: ReplicaHost): Promise<void> {
  check(await s.until(() => missingAt(host) === 0, 8_000), 'journal', () => `${host.id} does not complete its journal`)
  expectWholeJournal(s, host)
}

function expectWholeJournal(s: Script, host: ReplicaHost): void {
  const { floor } = host.view!.journal
  check(floor === 1, 'journal', () => `${host.id} has lost the changes below ${floor}`)
  s.c.oracle.compareHashes()
}

/** Moves the group to a spare, which crashes as soon as it has installed the snapshot. */
async function moveToSpare(s: Script): Promise<void> {
  await writeUntilCompacted(s)
  const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
  spare.journalDisk.slowness = SLOW
  s.c.requestReconfiguration([spare])
  check(await s.until(() => spare.store.snapshot !== undefined, 4_000), 'I10', () => 'the spare gets no snapshot')
  const extents = [...spare.store.journal.extentsById.values()].flat()
  check(
    extents.every(({ isDurable }) => isDurable),
    'journal',
    () => 'the snapshot is installed before its journal',
  )
  await restart(s, spare)
  await expectCopied(s, spare)
  s.w.watches.watch('', false, undefined, 1)
  await s.client('later').puts('x', 2)
}

/** Overwrites large values, and then adds a spare to the group while `disturb` runs. Returns it once it has the history. */
async function copyLargeValues(s: Script, disturb: (spare: ReplicaHost) => Promise<unknown>): Promise<ReplicaHost> {
  const client = s.client('writer')
  const db = new Db(client.clerk, { text: s.c.text })
  for (let n = 0; n < 150; n++) await db.kv.put(`large${(n * 7) % 60}`, s.fresh().padEnd(400, '.'))
  const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
  const { onEvent } = s.c
  s.c.onEvent = (node, name, fields) => {
    check(name !== 'historyDamaged', 'journal', () => `${node} has damaged history`)
    onEvent?.(node, name, fields)
  }
  s.c.requestReconfiguration([...s.members, spare])
  check(await s.until(() => spare.store.snapshot !== undefined, 8_000), 'I10', () => 'the spare gets no snapshot')
  await disturb(spare)
  await expectCopied(s, spare)
  // The oracle reads all blocks of a restarted replica again.
  await restart(s, spare)
  await client.puts('x', 2)
  return spare
}

const LARGE_PLAN = { ...PLAN, changeLogBytes: 100_000, valueFiles: true, spares: 1, healMs: 40_000 }

export const JOURNAL_SCENARIOS: readonly Scenario[] = [
  scripted(
    'history-is-copied-with-each-value-once',
    async (s) => {
      let sentBytes = 0
      s.onMessage((_from, _to, message) => {
        if (message.kind === 'snapshotChunk') sentBytes += message.bytes.length
      })
      const spare = await copyLargeValues(s, async () => undefined)
      const storedBytes = ({ store }: ReplicaHost): number =>
        store.journal.values.extents.reduce((sum, { bytes }) => sum + bytes.length, 0)
      const usual = storedBytes(s.members[0]!)
      check(storedBytes(spare) <= 1.2 * usual, 'journal', () => `${storedBytes(spare)} bytes are stored, not ${usual}`)
      check(sentBytes <= 1.6 * usual, 'journal', () => `${sentBytes} bytes are sent for values of ${usual} bytes`)
    },
    LARGE_PLAN,
  ),
  // Each crash follows a span, and comes before the next snapshot.
  scripted(
    'copy-of-the-history-is-interrupted-by-crashes',
    async (s) => {
      await copyLargeValues(s, async (spare) => {
        await s.until(() => missingAt(spare) < Infinity && s.members.includes(spare), 8_000)
        for (let round = 0; round < 6; round++) {
          const before = missingAt(spare)
          await s.until(() => missingAt(spare) < before, 2_000)
          await s.sleep(round)
          await restart(s, spare)
        }
      })
    },
    LARGE_PLAN,
  ),
  // A snapshot must follow the copy in spite of the crash.
  scripted(
    'copy-of-the-history-is-followed-by-a-crash',
    async (s) => {
      await copyLargeValues(s, async (spare) => {
        const isPassed = (): boolean => spare.store.snapshot!.values!.end >= spare.store.journal.values.keptEnd
        await s.until(() => !isPassed() && missingAt(spare) === 0, 8_000)
        await restart(s, spare)
        check(await s.until(isPassed, 2_000), 'journal', () => 'no snapshot follows the copied values')
      })
    },
    LARGE_PLAN,
  ),
  // Writes replace the values that the history names, and their snapshots reclaim space between the steps of a span.
  scripted(
    'history-is-copied-while-its-values-are-replaced',
    async (s) => {
      await copyLargeValues(s, async (spare) => {
        const db = new Db(s.client('replacer').clerk, { text: s.c.text })
        spare.journalDisk.slowness = 10
        await s.until(() => missingAt(spare) < Infinity && s.members.includes(spare), 8_000)
        for (let n = 0; missingAt(spare) > 0; n++) {
          // The deletes of a missing key lengthen the log, but not the journal.
          await db.kv.delete(n % 20 === 0 ? `large${n / 20}` : 'missing'.repeat(140))
        }
      })
    },
    LARGE_PLAN,
  ),
  // A backup whose journal is slow crashes right after each of its snapshots.
  scripted(
    'journal-is-torn-by-crashes',
    async (s) => {
      const client = s.client('writer')
      const backup = s.members[1]!
      backup.journalDisk.slowness = SLOW
      for (let round = 0; round < 3; round++) {
        const before = backup.store.snapshot
        const writes = client.puts('x', 70)
        await s.until(() => backup.store.snapshot !== before, 3_000)
        await restart(s, backup)
        check(missingAt(backup) === 0, 'journal', () => 'a snapshot names blocks that are not on the disk')
        await writes
      }
      s.w.watches.watch('', false, undefined, 1)
    },
    PLAN,
  ),
  // The open block has purged values and later ones. A spare then becomes a member.
  scripted(
    'purged-values-reach-no-new-member',
    async (s) => {
      const db = new Db(s.client('operator').clerk, { text: s.c.text })
      const secret = 'a secret that is long enough for the value files'.repeat(3)
      await db.kv.put('purge/key', secret)
      const { version } = await db.kv.put('purge/key', 'kept'.repeat(30))
      await db.kv.put('purge/key', 'current')
      await purgeHistory(db, version)
      const hasCut = (): boolean => s.members.every(({ view }) => view!.base > version)
      check(await s.until(hasCut, 8_000), 'journal', () => 'a member keeps the log before a purge')
      const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
      s.c.requestReconfiguration([spare])
      check(await s.until(() => s.members[0] === spare, 8_000), 'I10', () => 'the spare does not join')
      check(await s.until(() => missingAt(spare) === 0, 8_000), 'journal', () => 'the spare lacks history')
      const { extentsById, values } = spare.store.journal
      const stored = [...[...extentsById.values()].flat(), ...values.extents, ...spare.view!.journal.blocks]
      const holdsSecret = stored.some(
        ({ bytes }) => bytes !== undefined && String.fromCharCode(...bytes).includes(secret),
      )
      check(!holdsSecret, 'journal', () => 'a new member has a purged value')
      const kept = await db.kv.get('purge/key', { at: version })
      check(kept === 'kept'.repeat(30), 'journal', () => 'a purge has dropped newer history')
    },
    { ...PLAN, minLogBytesKept: 1_000_000, valueFiles: true, spares: 1, sliceWork: 10_000 },
  ),
  // Purges are applied while earlier writes are uncommitted or undelivered, and while watches begin.
  scripted(
    'purges-end-no-watch-that-keeps-up',
    async (s) => {
      const dbOf = (name: string): Db => new Db(s.client(name).clerk, { text: s.c.text })
      const operator = dbOf('operator')
      let isPurging = true
      const versions: number[] = []
      const write = async (db: Db, n: number): Promise<void> => {
        while (isPurging) versions.push((await db.kv.put(`purge/${n}`, s.fresh().repeat(30))).version)
      }
      const watch = async (db: Db): Promise<void> => {
        const seen: number[] = []
        for await (const event of db.kv.watch('purge/')) {
          if (event.type !== 'put') continue
          if (event.key === 'purge/end') break
          seen.push(event.version)
        }
        const written = versions.filter((version) => version >= seen[0]!).sort((a, b) => a - b)
        check(
          seen.join() === written.join(),
          'I7',
          () => `a watch has received ${seen.join()} instead of ${written.join()}`,
        )
      }
      const writers = [1, 2, 3].map((n) => write(dbOf(`writer${n}`), n))
      const watchers: Promise<string | undefined>[] = []
      for (let n = 0; n < 24; n++) {
        watchers.push(refusalOf(watch(dbOf(`watcher${n}`))))
        await s.sleep(n / 8)
        await purgeHistory(operator)
      }
      await s.sleep(100)
      isPurging = false
      await Promise.all(writers)
      await operator.kv.put('purge/end', '')
      const codes = (await Promise.all(watchers)).filter((code) => code !== undefined)
      check(codes.length === 0, 'I7', () => `purges have ended ${codes.length} watches with ${codes[0]}`)
      const keepsNone = (): boolean => s.members.every(({ view }) => view!.journal.watchStart === view!.journal.start)
      check(await s.until(keepsNone, 1_000), 'journal', () => 'a member keeps purged records after their delivery')
    },
    { ...PLAN, sliceWork: 10_000 },
  ),
  // One member misses a purge, and another restarts right after it.
  scripted(
    'history-is-purged',
    async (s) => {
      await writeUntilCompacted(s)
      const [primary, restarted, away] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
      const oldest = primary.view!.nextIndex - 1
      away.crash()
      const client = s.client('operator')
      await client.puts('x', 3)
      await purgeHistory(new Db(client.clerk, { text: s.c.text }), oldest)
      restarted.crash()
      await s.sleep(50)
      for (const host of [restarted, away]) host.start()
      await client.puts('x', 2)
      const hasPurged = ({ view, store }: ReplicaHost): boolean =>
        view !== undefined && Math.min(view.journal.floor, view.journal.undoFloor, store.snapshot?.index ?? 0) > oldest
      const isDone = (): boolean => s.members.length === 3 && s.members.every(hasPurged)
      check(await s.until(isDone, 20_000), 'journal', () => 'a member or its snapshot keeps purged history')
      const keepsRest = s.members.every(({ view }) => view!.journal.undoFloor === oldest + 1)
      check(keepsRest, 'journal', () => 'a purge has dropped newer history')
    },
    // Only a plan with a newer feature switches versions.
    { ...PLAN, sliceWork: 10_000 },
  ),
  scripted('journal-arrives-with-a-snapshot', moveToSpare, { ...PLAN, spares: 1 }),
  // The spare has no journal files, so it receives the history within the snapshot.
  scripted(
    'older-program-receives-the-history',
    async (s) => {
      const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
      spare.crash()
      spare.hasJournalFiles = false
      spare.start()
      await moveToSpare(s)
    },
    { ...PLAN, spares: 1 },
  ),
  // The operator deletes the old members as soon as the group has moved.
  scripted(
    'last-holder-of-the-history-is-replaced',
    async (s) => {
      await writeUntilCompacted(s)
      const old = s.members
      const spare = s.c.replicas.find((replica) => !old.includes(replica))!
      s.c.requestReconfiguration([spare])
      check(await s.until(() => spare.view?.isPrimary === true, 8_000), 'I10', () => 'the group does not move')
      for (const member of old) s.crash(member)
      await expectCopied(s, spare)
    },
    { ...PLAN, spares: 1 },
  ),
  // Two members are replaced and deleted. The third is shut down for good before the new ones have copied anything.
  scripted(
    'last-holder-of-the-history-shuts-down',
    async (s) => {
      await writeUntilCompacted(s)
      const [last, ...others] = s.members as [ReplicaHost, ...ReplicaHost[]]
      const spares = s.c.replicas.filter((replica) => !s.members.includes(replica))
      s.c.requestReconfiguration([...spares, last])
      check(await s.until(() => spares[0]!.view?.isPrimary === true, 8_000), 'I10', () => 'the group does not move')
      for (const member of others) s.crash(member)
      last.leave(5_000)
      for (const spare of spares) await expectCopied(s, spare)
    },
    { ...PLAN, spares: 2 },
  ),
  // A member returns by a snapshot. By then, it has the only copy of the oldest blocks.
  scripted(
    'returning-member-keeps-its-history',
    async (s) => {
      await writeUntilCompacted(s)
      const away = s.members[2]!
      const others = s.members.slice(0, 2)
      const { nextIndex, journal } = away.view!
      away.crash()
      const client = s.client('later')
      while (others.some((member) => member.view!.base <= nextIndex)) await client.puts('x', 60)
      s.c.oracle.journals.mayBeDamaged = true
      for (const { store, view } of others)
        store.journal.execute({ op: 'drop', id: view!.journal.id!, below: journal.blocks[1]!.at })
      away.start()
      const hasSnapshot = (): boolean => (away.view?.base ?? 0) > nextIndex
      check(await s.until(hasSnapshot, 20_000), 'I10', () => 'the member gets no snapshot')
      await expectCopied(s, away)
    },
    { ...PLAN, spares: 0 },
  ),
  // Only the primary's journal is intact. The backups have lost their oldest files, and the others are damaged.
  scripted(
    'journal-is-repaired',
    async (s) => {
      await writeUntilCompacted(s)
      const backups = s.members.slice(1)
      s.c.oracle.journals.mayBeDamaged = true
      for (const backup of backups) {
        backup.journalDisk.damage()
        backup.store.journal.execute({ op: 'drop', id: backup.view!.journal.id!, below: PLAN.changeLogBytes / 4 })
        await restart(s, backup)
      }
      for (const backup of backups) await expectCopied(s, backup)
      s.w.watches.watch('', false, undefined, 1)
    },
    PLAN,
  ),
  // Every block on every disk is damaged. A watch from the beginning must end rather than deliver a wrong value.
  scripted(
    'journal-is-damaged',
    async (s) => {
      await writeUntilCompacted(s)
      s.c.oracle.journals.mayBeDamaged = true
      for (const member of s.members) member.journalDisk.damage()
      const watched = s.w.watches.watch('', false, undefined, 1)
      check(await s.until(() => watched.received.length > 0, 4_000), 'I10', () => 'the watcher receives nothing')
    },
    PLAN,
  ),
]
