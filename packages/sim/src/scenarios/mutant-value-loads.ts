// Directed scenarios about entries that need a value which is cold, damaged or lost (V3).
import { encodeOnce } from '@coppice/vkv/core'
import { encodeTxn, STEP_DELETE, STEP_GET } from '@coppice/vkv/internal'
import type { ReplicaHost } from '../hosts/replica-host.js'
import { check } from '../kernel/violation.js'
import { scripted, type Script, type Scripted } from './mutant-kit.js'
import type { Scenario } from './scenarios.js'

const PLAN = {
  valueFiles: true,
  changeLogBytes: 100_000,
  snapshotEveryBytes: 6_000,
  minLogBytesKept: 0,
  healMs: 40_000,
}
const KEYS = ['a', 'b', 'c']

const ascii = (text: string): Uint8Array => Uint8Array.from(text, (each) => each.charCodeAt(0))

/** Puts KEYS, and ends right after a snapshot of each member, so that only the value files have their values. */
async function writeOldValues(s: Script): Promise<Scripted> {
  const client = s.client('writer')
  for (const key of KEYS) await client.put(key, 10_000, 100)
  while (s.members.some(({ store }) => store.snapshot === undefined)) await client.puts('filler', 1)
  await s.sleep(200)
  return client
}

/** Flips a bit in the first value of a key. */
function damage(s: Script, { store }: ReplicaHost, key: string): void {
  s.c.oracle.journals.mayBeDamaged = true
  const tag = `<s${KEYS.indexOf(key) + 1}>`
  const placeIn = (bytes: Uint8Array): number => s.c.bytes.latin1(bytes, 0, bytes.length).indexOf(tag)
  const copies = store.journal.values.extents.filter(({ bytes }) => placeIn(bytes) >= 0)
  check(copies.length > 0, 'journal', () => `no value file has ${key}`)
  for (const { bytes } of copies) bytes[placeIn(bytes)]! ^= 1
}

/** The idempotency key makes the values a part of the state. They are deleted, so that peers have only old versions. */
function takeAll({ clerk }: Scripted): Promise<Uint8Array> {
  const success = ([STEP_GET, STEP_DELETE] as const).flatMap((kind) => KEYS.map((key) => ({ kind, key: ascii(key) })))
  const txn = encodeTxn({ guards: [], comparisons: [], success, failure: [] })
  return clerk.submit(encodeOnce({ key: ascii('once'), keepMs: 1_000_000 }, txn), { timeoutMs: 10_000 })
}

async function expectEqualMembers(s: Script, client: Scripted, mayRebuild = false): Promise<void> {
  const isCaughtUp = (): boolean => s.running(1) && s.members.filter(({ view }) => view?.settle()).length === 3
  await client.puts('filler', 1)
  check(await s.until(isCaughtUp, 25_000), 'I10', () => 'a member does not apply its log')
  s.c.oracle.compareHashes()
  check(s.c.events.has('entryWaits') === mayRebuild, 'I10', () => `a value is ${mayRebuild ? '' : 'not '}supplied`)
}

export const VALUE_LOAD_SCENARIOS: readonly Scenario[] = [
  // Each value has one intact copy, and each member lacks two of them.
  scripted(
    'values-of-an-entry-are-damaged-on-every-member',
    async (s) => {
      const client = await writeOldValues(s)
      for (const [i, member] of s.members.entries()) for (const key of KEYS.toSpliced(i, 1)) damage(s, member, key)
      await takeAll(client)
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // The same damage occurs while all members are down, and have the entry in their logs.
  scripted(
    'values-of-a-replay-are-damaged-on-every-member',
    async (s) => {
      const client = await writeOldValues(s)
      const { members } = s
      await takeAll(client)
      s.crash(...members)
      for (const [i, member] of members.entries()) for (const key of KEYS.toSpliced(i, 1)) damage(s, member, key)
      for (const member of members) member.start()
      check(
        members.every(({ view }) => !view!.settle()),
        'I10',
        () => 'a replay needs no damaged value',
      )
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // A backup replays the entry when the others have restarted from later snapshots. Their history has the value, or not.
  ...[true, false].map((isKept) =>
    scripted(
      `values-of-a-replay-are-${isKept ? 'only-in-the-history' : 'gone'}`,
      async (s) => {
        const client = await writeOldValues(s)
        const [primary, other, backup] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
        await takeAll(client)
        const { nextIndex } = backup.view!
        backup.crash()
        damage(s, backup, 'a')
        await client.puts('filler', 200)
        for (const member of [primary, other]) {
          check(member.store.snapshot!.index > nextIndex, 'I10', () => `${member.id} would replay the entry`)
          member.crash()
          if (!isKept) damage(s, member, 'a')
          member.start()
        }
        await client.puts('filler', 1)
        backup.start()
        await expectEqualMembers(s, client, !isKept)
      },
      { ...PLAN, minLogBytesKept: 1_000_000 },
    ),
  ),
  scripted(
    'values-of-an-operation-are-lost',
    async (s) => {
      const client = await writeOldValues(s)
      // The newest blocks of the journal are in memory, where they would hold intact copies.
      while (s.members.some(({ view }) => view!.journal.isLoaded(0))) await client.puts('filler', 1)
      for (const member of s.members) damage(s, member, 'b')
      const refusal = await takeAll(client).then(String, (error: Error) => error.message)
      check(refusal.includes('the key "b"'), 'I10', () => `the operation ends with: ${refusal}`)
      await client.puts('b', 1)
      await takeAll(client)
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // One read for each entry would take a backup 12 s.
  scripted(
    'values-of-a-burst-are-cold',
    async (s) => {
      const client = s.client('writer')
      const keys = Array.from({ length: 60 }, (_, i) => `cold${i}`)
      for (const key of keys) await client.put(key, 10_000, 100)
      const backup = s.members[1]!
      Object.assign(backup.journalDisk, { slowness: 2, readDelayMs: 200 })
      backup.store.journal.values.isFast = false
      const tags = keys.map(() => s.fresh())
      await Promise.all(tags.map((tag, i) => client.calls.condPut(keys[i]!, null, tag, tag, 10_000)))
      check(!backup.view!.settle(), 'I10', () => 'the backup does not wait')
      check(await s.until(() => backup.view!.settle(), 2_000), 'I10', () => 'the backup falls behind')
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // A token is revoked while a backup waits for the values of an earlier entry.
  scripted(
    'values-delay-a-token-change',
    async (s) => {
      const client = await writeOldValues(s)
      const owner = s.w.tokens.owner('owner')
      const life = (await s.w.tokens.begin(owner))!
      const backup = s.members[1]!
      Object.assign(backup.journalDisk, { slowness: 2, readDelayMs: 300 })
      backup.store.journal.values.isFast = false
      await takeAll(client)
      check(!backup.view!.settle(), 'I10', () => 'the backup does not wait')
      await s.w.tokens.end(owner, life)
      check(backup.view!.settle(), 'I11', () => 'a token change is committed that a member does not enforce')
      life.forgotten = true
    },
    PLAN,
  ),
]
