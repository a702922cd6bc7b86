// Directed scenarios about entries that need a value which is cold, damaged or lost (V3).
import { encodeCondPut, encodeDelete, encodeGet, encodeOnce } from '@coppice/vkv/core'
import { encodeTxn, EXISTS, STEP_DELETE, STEP_GET } from '@coppice/vkv/internal'
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, type Scripted, scripted } from '../kit/script.ts'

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

/** Like `writeOldValues`, but also fills the newest blocks of the journal, which are in memory with their values. */
async function writeColdValues(s: Script): Promise<Scripted> {
  const client = await writeOldValues(s)
  while (s.members.some(({ view }) => view!.journal.isLoaded(0))) await client.puts('filler', 1)
  return client
}

/** Ends right after a snapshot of this member, which thus replays the next entries when it restarts. */
async function writeUntilSnapshot(client: Scripted, { store }: ReplicaHost): Promise<void> {
  for (const before = store.snapshot; store.snapshot === before;) await client.puts('filler', 1)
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
function takeAll({ clerk }: Scripted, isOnce = true): Promise<Uint8Array> {
  const success = ([STEP_GET, STEP_DELETE] as const).flatMap((kind) => KEYS.map((key) => ({ kind, key: ascii(key) })))
  const txn = encodeTxn({ guards: [], comparisons: [], success, failure: [] })
  return clerk.submit(isOnce ? encodeOnce({ key: ascii('once'), keepMs: 1_000_000 }, txn) : txn, { timeoutMs: 10_000 })
}

/** Answers a request as a server without a copy would. */
function refuse(s: Script, from: string, to: string, { group, token }: { group: string; token: number }): true {
  s.c.network.send(s.replica(to), from, { kind: 'fetchRefused', group, token, reason: 'noSnapshot' })
  return true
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
        const client = await writeColdValues(s)
        const [primary, other, backup] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
        await writeUntilSnapshot(client, backup)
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
      const client = await writeColdValues(s)
      for (const member of s.members) damage(s, member, 'b')
      const refusal = await takeAll(client).then(String, (error: Error) => error.message)
      check(refusal.includes('the key "b"'), 'I10', () => `the operation ends with: ${refusal}`)
      await client.puts('b', 1)
      await takeAll(client)
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // Only the second branch of a transaction needs the lost value. An entry just before it decides which one is taken.
  scripted(
    'values-of-an-unreached-branch-are-lost',
    async (s) => {
      const client = await writeColdValues(s)
      for (const member of s.members) damage(s, member, 'b')
      const submit = (operation: Uint8Array): Promise<string> =>
        client.clerk.submit(operation, { timeoutMs: 10_000 }).then(
          () => 'ok',
          (error: Error) => error.message,
        )
      const guarded = (name: string): Uint8Array => {
        const failure = ([STEP_GET, STEP_DELETE] as const).map((kind) => ({ kind, key: ascii('b') }))
        const txn = encodeTxn({
          guards: [],
          comparisons: [{ relation: EXISTS, key: ascii('a') }],
          success: [],
          failure,
        })
        return encodeOnce({ key: ascii(name), keepMs: 1_000_000 }, txn)
      }
      const [first, , second] = await Promise.all([guarded('1'), encodeDelete(ascii('a')), guarded('2')].map(submit))
      check(first === 'ok' && second!.includes('the key "b"'), 'I10', () => `the calls end with: ${first}; ${second}`)
      await client.puts('b', 1)
      await expectEqualMembers(s, client)
    },
    PLAN,
  ),
  // A backup replays an entry whose reply the others store, and that reply is the last copy of a value.
  scripted(
    'values-of-a-replay-are-only-in-a-reply',
    async (s) => {
      const client = await writeColdValues(s)
      const [primary, other, backup] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
      await writeUntilSnapshot(client, backup)
      await takeAll(s.client('taker'), false)
      backup.crash()
      await client.puts('filler', 200)
      for (const member of [primary, other, backup]) {
        member.crash()
        damage(s, member, 'a')
        member.start()
      }
      await expectEqualMembers(s, client)
    },
    { ...PLAN, minLogBytesKept: 1_000_000 },
  ),
  // The others have applied the entry, but an idle group takes no snapshot unless the backup asks for one.
  scripted(
    'values-of-a-replay-are-gone-in-an-idle-group',
    async (s) => {
      const client = await writeColdValues(s)
      const backup = s.members[2]!
      await writeUntilSnapshot(client, backup)
      await takeAll(client)
      await client.puts('filler', 1)
      s.lose((from, to, m) => m.kind === 'fetchSnapshot' && m.block?.key !== undefined && refuse(s, from, to, m))
      backup.crash()
      damage(s, backup, 'a')
      backup.start()
      await expectEqualMembers(s, client, true)
    },
    PLAN,
  ),
  scripted(
    'values-of-an-entry-are-lost-after-a-stop',
    async (s) => {
      const client = await writeColdValues(s)
      const member = s.members[0]!
      await writeUntilSnapshot(client, member)
      await takeAll(client)
      member.stop(1_000)
      await s.until(() => !member.alive)
      damage(s, member, 'a')
      member.start()
      check(member.view!.settle(), 'I10', () => 'the replay needs a lost value')
      await client.puts('filler', 1)
    },
    { ...PLAN, wanted: 1 },
  ),
  scripted(
    'values-are-lost-while-a-spare-is-down',
    async (s) => {
      const client = await writeColdValues(s)
      s.c.replicas.find((replica) => !s.members.includes(replica))!.crash()
      for (const key of ['a', 'b']) {
        for (const member of s.members) damage(s, member, key)
        // Only the first loss waits for the spare to restart.
        const refusal = await client.clerk
          .submit(encodeCondPut(ascii(key), undefined, ascii('x')), { timeoutMs: key === 'a' ? 15_000 : 5_000 })
          .then(String, (error: Error) => error.message)
        check(refusal.includes('put or delete'), 'I10', () => `the operation ends with: ${refusal}`)
      }
      for (const key of KEYS) await client.puts(key, 1)
    },
    { ...PLAN, spares: 1 },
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
  // Both backups wait for the values of an entry, for longer than a reader does.
  scripted(
    'values-delay-no-reader',
    async (s) => {
      const client = await writeOldValues(s)
      const backups = s.members.slice(1)
      for (const backup of backups) {
        Object.assign(backup.journalDisk, { slowness: 2, readDelayMs: 3_000 })
        backup.store.journal.values.isFast = false
      }
      await takeAll(client)
      const readers = Array.from({ length: 8 }, (_, i) => s.client(`reader${i}`))
      const read = ({ clerk }: Scripted): Promise<unknown> => clerk.read(encodeGet(ascii('a')), { timeoutMs: 900 })
      const results = await Promise.allSettled(readers.map(read))
      check(
        backups.every(({ view }) => !view!.settle()),
        'I10',
        () => 'a backup does not wait',
      )
      check(
        results.every(({ status }) => status === 'fulfilled'),
        'I10',
        () => 'a read waits for the entry',
      )
      for (const backup of backups) Object.assign(backup.journalDisk, { readDelayMs: 0 })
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
