// Directed scenarios about the value files: crashes, transfers, conversion, and disks that are damaged, full or slow.
import { FREE_DISK_WATERMARK_BYTES, MAX_STORED_REPLY_BYTES } from '@coppice/protocol'
import { Db } from '@coppice/vkv/core'
import { check, damagedValuesOf, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'
import { JOURNAL_SCENARIOS } from './journal.ts'
import { VALUE_LOAD_SCENARIOS } from './value-loads.ts'
import { SCRUB_SCENARIOS } from './scrub.ts'

const PLAN = { valueFiles: true, changeLogBytes: 20_000, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 30_000 }
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`)
const SLOW = 100

const writers = new WeakMap<Script, ReturnType<Script['client']>>()

async function fill(s: Script, rounds: number): Promise<void> {
  if (!writers.has(s)) writers.set(s, s.client('writer'))
  for (let round = 0; round < rounds; round++) for (const key of KEYS) await writers.get(s)!.put(key)
}

/** Stores a value, and returns a client that can delete it. */
async function storeSurplus(s: Script): Promise<Db['kv']> {
  const { kv } = new Db(s.client('deleter').clerk, { text: s.c.text })
  await kv.put('surplus', 'x'.repeat(200))
  return kv
}

const valuesOf = (host: ReplicaHost) => host.view!.journal.values!

function expectIntact(host: ReplicaHost): void {
  check(damagedValuesOf(host) === 0, 'journal', () => `${host.id} has lost a value of its state`)
}

async function restart(s: Script, host: ReplicaHost): Promise<void> {
  host.crash()
  await s.sleep(20)
  host.start()
}

async function expectSoon(s: Script, what: string, condition: () => boolean): Promise<void> {
  check(await s.until(condition, 8_000), 'I10', () => `it does not happen that ${what}`)
}

function damage(s: Script, { store }: ReplicaHost): void {
  s.c.oracle.journals.mayBeDamaged = true
  for (const { bytes } of store.journal.values.extents) bytes[bytes.length - 1]! ^= 1
}

/** Returns how many keys the replica has served. The history checks their values. */
async function readAll(reader: ReturnType<Script['reader']>): Promise<number> {
  let served = 0
  for (const key of KEYS) if ((await reader.read(key, 1_000)) !== undefined) served++
  return served
}

/** Returns a scenario of the journal with value files. Its longer values need a longer journal. */
export function withValueFiles(scenario: Scenario): Scenario {
  const plan = {
    ...scenario.plan,
    valueFiles: true,
    changeLogBytes: Math.max(40_000, scenario.plan?.changeLogBytes ?? 0),
  }
  return { ...scenario, name: `${scenario.name}-with-values`, plan }
}

export const VALUE_SCENARIOS: readonly Scenario[] = [
  ...VALUE_LOAD_SCENARIOS,
  ...JOURNAL_SCENARIOS.filter(({ name }) => name === 'journal-arrives-with-a-snapshot').map(withValueFiles),
  ...SCRUB_SCENARIOS,
  scripted(
    'a-full-disk-compacts-the-log',
    async (s) => {
      const { members } = s
      const { freeDiskBytes } = members[0]!
      while (!members.every(({ store }) => store.snapshot?.values !== undefined)) await fill(s, 1)
      await fill(s, 1)
      const bases = members.map(({ view }) => view!.base)
      // No snapshot fits.
      for (const member of members) member.freeDiskBytes = 2_000_000
      await expectSoon(s, 'each log is compacted', () => members.every(({ view }, i) => view!.base > bases[i]!))
      await s.sleep(s.c.random.int(50))
      await Promise.all(members.map((member) => restart(s, member)))
      for (const member of members) member.freeDiskBytes = freeDiskBytes
      await fill(s, 1)
    },
    { ...PLAN, minLogBytesKept: 32_000 },
  ),
  scripted(
    'a-removed-member-frees-its-full-disk',
    async (s) => {
      await fill(s, 3)
      const { members } = s
      const full = members[2]!
      const { freeDiskBytes } = full
      const kv = await storeSurplus(s)
      for (const member of members) member.freeDiskBytes = 0
      await s.sleep(1_000)
      await kv.delete('surplus')
      for (let n = 0; n < 40; n++) await kv.delete(`absent/${n}`)
      await s.sleep(100)
      for (const member of members.slice(0, 2)) member.freeDiskBytes = freeDiskBytes
      await expectSoon(s, 'the full member is removed', () => !s.members.includes(full))
      await s.sleep(1_000)
      // Only a snapshot that frees space fits into this.
      full.freeDiskBytes = 20_000_000
      await expectSoon(s, 'it takes a snapshot', () => full.store.snapshot?.index === full.view!.nextIndex)
      full.freeDiskBytes = freeDiskBytes
      await fill(s, 1)
      await expectSoon(s, 'it returns', () => s.members.includes(full))
    },
    PLAN,
  ),
  scripted(
    'the-journal-waits-for-a-full-disk',
    async (s) => {
      await fill(s, 1)
      const { members } = s
      for (const member of members) member.journalDisk.refused = ['append', 'appendValues']
      // A snapshot holds the open block itself, so a block must end first.
      const { journal } = members[0]!.view!
      for (const { end } = journal; journal.blocks.at(-1)!.at < end;) await fill(s, 1)
      await s.sleep(100)
      const indexes = (): string => members.map(({ store }) => store.snapshot?.index).join()
      const before = indexes()
      await fill(s, 4)
      check(indexes() === before, 'V4', () => 'a snapshot was committed without its journal')
      for (const member of members) member.journalDisk.refused = []
      await expectSoon(s, 'a snapshot is committed', () => indexes() !== before)
      await Promise.all(members.map((member) => restart(s, member)))
      for (const member of members) expectIntact(member)
    },
    { ...PLAN, valueFiles: false },
  ),
  scripted(
    'a-removed-member-returns-after-deletes',
    async (s) => {
      const { kv } = new Db(s.client('deleter').clerk, { text: s.c.text })
      await kv.put('surplus', 'x'.repeat(100_000))
      const full = s.members[2]!
      full.freeDiskBytes = 1_000_000
      await expectSoon(s, 'the full member is removed', () => !s.members.includes(full))
      // This is enough to return with the other data, but not with this value.
      full.freeDiskBytes = 0.75 * FREE_DISK_WATERMARK_BYTES + 80_000
      await s.sleep(3_000)
      check(!s.members.includes(full), 'V4', () => 'a member has returned without space for its state')
      await kv.delete('surplus')
      await expectSoon(s, 'it returns', () => s.members.includes(full))
      const { epoch } = s.c.oracle.registers.newest!
      await fill(s, 1)
      await s.sleep(3_000)
      check(s.c.oracle.registers.newest!.epoch === epoch, 'V4', () => 'the member has been removed again')
    },
    PLAN,
  ),
  // A backup whose disk is slow crashes right after each of its snapshots.
  scripted(
    'values-are-torn-by-crashes',
    async (s) => {
      const backup = s.members[1]!
      backup.journalDisk.slowness = SLOW
      for (let round = 0; round < 4; round++) {
        const before = backup.store.snapshot
        // New keys leave the snapshot's values in use.
        const client = s.client(`writer${round}`)
        for (let i = 0; i < 40; i++) await client.put(`${round}/${i}`)
        await s.until(() => backup.store.snapshot !== before, 3_000)
        await restart(s, backup)
        expectIntact(backup)
      }
    },
    PLAN,
  ),
  // A spare crashes when it has stored the chunk with the keys, and continues its copy afterwards.
  scripted(
    'values-arrive-with-a-snapshot',
    async (s) => {
      await fill(s, 1)
      await s.client('other').puts('x', 80)
      const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
      spare.journalDisk.slowness = SLOW
      s.c.requestReconfiguration([spare, ...s.members.slice(1)])
      const hasValues = (): boolean => [...spare.store.chunksBySnapshot.values()].flat().some(([kind]) => kind === 0xff)
      await expectSoon(s, 'the spare receives values', hasValues)
      await restart(s, spare)
      await expectSoon(s, 'the spare joins', () => spare.view?.activated === true)
      expectIntact(spare)
    },
    { ...PLAN, spares: 1 },
  ),
  // A member gets value files, and crashes at ever later moments of its conversion.
  scripted(
    'values-are-converted',
    async (s) => {
      const backup = s.members[1]!
      backup.hasValueFiles = false
      await restart(s, backup)
      await fill(s, 1)
      const other = s.client('other')
      await other.puts('x', 80)
      backup.hasValueFiles = true
      for (let ms = 0; backup.store.snapshot?.values === undefined; ms += 0.5) {
        await restart(s, backup)
        expectIntact(backup)
        await expectSoon(s, 'the values are moved', () => valuesOf(backup).residentBytes === 0)
        await s.sleep(ms ** 2)
      }
      await restart(s, backup)
      expectIntact(backup)
      await other.puts('x', 2)
    },
    // Moving these few values must be worth a snapshot.
    { ...PLAN, snapshotEveryBytes: 2_000 },
  ),
  // Only the primary's values are intact. One backup reads them at once, and the other in the background.
  scripted(
    'values-are-repaired',
    async (s) => {
      await fill(s, 4)
      for (const [i, backup] of s.members.slice(1).entries()) {
        const reader = s.reader(backup)
        await s.sleep(200)
        const before = backup.store.snapshot
        damage(s, backup)
        backup.store.journal.values.isFast = i === 0
        await readAll(reader)
        await expectSoon(s, 'a new snapshot is taken', () => backup.store.snapshot !== before)
        check((await readAll(reader)) === KEYS.length, 'I10', () => 'a repaired value is not served')
        await restart(s, backup)
        expectIntact(backup)
      }
    },
    PLAN,
  ),
  // The damaged values of the primary and of a backup are overwritten, so only their history needs them.
  scripted(
    'values-are-damaged-and-overwritten',
    async (s) => {
      await fill(s, 4)
      const { members } = s
      for (let round = 0; round < 4; round++) {
        const member = members[round % 2]!
        const before = member.store.snapshot
        await s.sleep(200)
        damage(s, member)
        await fill(s, 4)
        await expectSoon(s, 'a new snapshot is taken', () => member.store.snapshot !== before)
      }
      await restart(s, members[1]!)
      // Only equal blocks can be repaired (H1).
      const hashes = () => new Set(members.map((member) => member.view!.journal.hash(s.c.bytes)))
      await expectSoon(s, 'the members have equal blocks', () => hashes().size === 1)
    },
    { ...PLAN, changeLogBytes: 100_000 },
  ),
  // No member has the values. They are never served, and writing their keys ends the trouble.
  scripted(
    'values-are-lost',
    async (s) => {
      await fill(s, 4)
      const { members } = s
      const reader = s.reader(members[0]!)
      await s.sleep(200)
      // The members' addresses may differ, so damage at the same places would leave intact copies.
      s.c.oracle.journals.mayBeDamaged = true
      for (const { store } of members) for (const { bytes } of store.journal.values.extents) bytes.fill(0)
      check((await readAll(reader)) < KEYS.length, 'journal', () => 'no value is damaged')
      await expectSoon(s, 'the loss is known', () => valuesOf(members[0]!).lost.size > 0)
      await fill(s, 4)
      for (const member of members) check(valuesOf(member).lost.size === 0, 'journal', () => 'a value stays lost')
      check((await readAll(reader)) === KEYS.length, 'I10', () => 'a new value is not served')
    },
    PLAN,
  ),
  // A failed comparison returns a large value, which is read for so long that the client retransmits its request.
  scripted(
    'values-of-a-reply-are-cold',
    async (s) => {
      const [asker, other] = [s.client('asker'), s.client('other')]
      await asker.put('large', 10_000, MAX_STORED_REPLY_BYTES + 1)
      await s.sleep(200)
      Object.assign(s.members[0]!.journalDisk, { slowness: 2, readDelayMs: 2_500 })
      await fill(s, 1)
      const ended: string[] = []
      const tag = s.fresh()
      const compared = asker.calls.condPut('large', null, tag, tag, 10_000).then((ending) => ended.push(ending))
      await s.sleep(100)
      const later = asker.put('later').then(() => ended.push('later'))
      await other.put('other').then(() => ended.push('other'))
      await Promise.all([compared, later])
      check(ended.join() === 'other,mismatch,later', 'I10', () => `the calls end in the order ${ended.join()}`)
    },
    { ...PLAN, changeLogBytes: 1_000_000 },
  ),
  scripted(
    'values-wait-for-a-full-disk',
    async (s) => {
      await fill(s, 3)
      const backup = s.members[1]!
      const reader = s.reader(backup)
      // The blocks still fit. Otherwise the snapshot would wait for them, and ask for the values only afterwards.
      backup.journalDisk.refused = ['appendValues']
      await fill(s, 4)
      check((await readAll(reader)) === KEYS.length, 'I10', () => 'an unwritten value is not served')
      const before = backup.store.snapshot
      backup.journalDisk.refused = []
      await expectSoon(s, 'a snapshot is committed', () => backup.store.snapshot !== before)
      for (let round = 0; round < 3; round++) {
        await restart(s, backup)
        expectIntact(backup)
        await fill(s, 3)
      }
    },
    PLAN,
  ),
]
