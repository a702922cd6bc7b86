// Directed scenarios about damage that no client reads: the scrub, and transfers of damaged and lost values.
import { AdminClient } from '@coppice/clerk/core'
import { DEFAULT_GROUP, type ScrubReport } from '@coppice/protocol'
import type { NamedValue } from '@coppice/replica'
import { check, damagedValuesOf, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

const PLAN = {
  valueFiles: true,
  changeLogBytes: 100_000,
  snapshotEveryBytes: 3_000,
  minLogBytesKept: 0,
  healMs: 60_000,
}
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`)

/** Writes the keys, and then so much else that only the value files have their values. */
async function fill(s: Script, name: string): Promise<void> {
  const client = s.client(name)
  for (const key of KEYS) await client.put(key, 10_000, 100)
  await client.puts('x', 200)
}

function valuesOfKeys({ machine }: ReplicaHost): NamedValue[] {
  const found: NamedValue[] = []
  machine!.journalUser!.values!.list(undefined, 0, Infinity, found)
  return found.filter(({ key }) => KEYS.includes(String.fromCharCode(...key)))
}

function damage(s: Script, host: ReplicaHost, isHit: (nth: number) => boolean): void {
  s.c.oracle.journals.mayBeDamaged = true
  for (const { address } of valuesOfKeys(host).filter((_, nth) => isHit(nth))) {
    const { at, bytes } = host.store.journal.values.extents.findLast((extent) => extent.at <= address)!
    bytes[address - at]! ^= 1
  }
}

function isIntact(host: ReplicaHost): boolean {
  const { id, blocks, writtenTo, values } = host.view!.journal
  const gaps = blocks.flatMap(({ at, length }) =>
    at < writtenTo ? host.store.journal.readBlock(id!, at, length)!.gaps : [],
  )
  return damagedValuesOf(host) === 0 && gaps.every((gap) => values!.peek(gap, new Uint8Array(gap.length), 0))
}

async function restartWithScrub(s: Script, host: ReplicaHost): Promise<void> {
  host.crash()
  host.scrubs = true
  await s.sleep(20)
  host.start()
}

async function expectSoon(s: Script, what: string, condition: () => boolean): Promise<void> {
  check(await s.until(condition, 15_000), 'I10', () => `it does not happen that ${what}`)
}

function adminOf(s: Script): AdminClient {
  const configServers = s.c.configs.map(({ address }) => address)
  return new AdminClient({ group: DEFAULT_GROUP, configServers }, s.c.newClient('operator').ports)
}

async function verify(admin: AdminClient, { address }: ReplicaHost): Promise<ScrubReport> {
  let report = await admin.scrub(address, 0)
  while (report!.state !== 'done') report = await admin.scrub(address, report!.since)
  return report!
}

export const SCRUB_SCENARIOS: readonly Scenario[] = [
  // Each value of the state and of the history has one intact copy, and no member has an intact block.
  scripted(
    'values-are-scrubbed',
    async (s) => {
      const { members } = s
      const damageAll = () => members.forEach((member, i) => damage(s, member, (nth) => nth % members.length !== i))
      await fill(s, 'first')
      damageAll()
      await fill(s, 'second')
      damageAll()
      for (const member of members) await restartWithScrub(s, member)
      await expectSoon(s, 'all members are repaired', () => members.every(isIntact))
      check(!s.c.events.has('historyLost'), 'journal', () => 'a member has given up its history')
    },
    PLAN,
  ),
  // The disk is so slow that no process lives for a whole pass.
  scripted(
    'values-are-scrubbed-across-restarts',
    async (s) => {
      await fill(s, 'writer')
      const backup = s.members[1]!
      backup.journalDisk.readDelayMs = 1_200
      for (let round = 0; round < 3; round++) {
        await restartWithScrub(s, backup)
        await s.sleep(5_000)
      }
      backup.journalDisk.readDelayMs = 0
      check(backup.store.journal.scrubProgress.endedAt !== undefined, 'I10', () => 'no pass is completed')
    },
    PLAN,
  ),
  // The older files of a member's history are missing when it starts, and an operator verifies it at once.
  scripted(
    'history-is-verified-after-a-restart',
    async (s) => {
      await fill(s, 'writer')
      const backup = s.members[1]!
      s.c.oracle.journals.mayBeDamaged = true
      backup.store.journal.extentsById.get(backup.view!.journal.id!)!.splice(0, 2)
      await restartWithScrub(s, backup)
      const missingBytes = (): number => backup.view?.journal.missingBytes ?? 0
      await expectSoon(s, 'the member finds the gap', () => missingBytes() > 0)
      const admin = adminOf(s)
      await verify(admin, backup)
      admin.close()
      check(missingBytes() === 0, 'journal', () => 'a member that lacks history has been verified')
    },
    PLAN,
  ),
  // One block is damaged on every member, and later readable again on one of them.
  scripted(
    'scrub-keeps-a-lost-block',
    async (s) => {
      await fill(s, 'writer')
      const { members } = s
      s.c.oracle.journals.mayBeDamaged = true
      const flip = ({ store, view }: ReplicaHost): void => {
        store.journal.extentsById.get(view!.journal.id!)![0]!.bytes[9]! ^= 1
      }
      const floors = (): string => members.map(({ view }) => view!.journal.floor).join()
      const before = floors()
      members.forEach(flip)
      for (const member of members) await restartWithScrub(s, member)
      await expectSoon(s, 'all members serve', () => members.every(({ view }) => view?.activated === true))
      const admin = adminOf(s)
      for (const member of members)
        check((await verify(admin, member)).problems.length === 1, 'journal', () => `${member.id} hides its damage`)
      check(floors() === before, 'journal', () => `the floors have risen from ${before} to ${floors()}`)
      flip(members[0]!)
      for (const member of members)
        check((await verify(admin, member)).problems.length === 0, 'journal', () => `${member.id} stays damaged`)
      admin.close()
    },
    PLAN,
  ),
  // A restarted member has no filters of its history, and is asked twice for values that it does not have.
  scripted(
    'history-is-searched-once-for-a-lost-value',
    async (s) => {
      await fill(s, 'writer')
      const [primary, backup] = s.members as [ReplicaHost, ReplicaHost]
      backup.crash()
      await s.sleep(20)
      backup.start()
      await s.sleep(3_000)
      const countReads = async (): Promise<number> => {
        const before = backup.journalDisk.reads
        for (let token = 1; token <= 20; token++) {
          const block = { key: `deleted${token}`, firstIndex: 1, length: 1, crc: 0 }
          const request = { group: DEFAULT_GROUP, token, snapshotId: 'journal-block', chunk: 0, block }
          s.c.network.send(primary, backup.id, { kind: 'fetchSnapshot', ...request })
        }
        await s.sleep(2_000)
        return backup.journalDisk.reads - before
      }
      backup.journalDisk.readDelayMs = 100
      const [first, second] = [await countReads(), await countReads()]
      backup.journalDisk.readDelayMs = 0
      check(first > 0 && first < 10 && second === 0, 'I10', () => `twenty searches take ${first} and ${second} reads`)
    },
    PLAN,
  ),
  // The primary dies before anybody knows that one value is lost, and that each backup lacks others.
  scripted(
    'values-are-lost-before-a-failover',
    async (s) => {
      await fill(s, 'first')
      const { members } = s
      const spare = s.c.replicas.find((replica) => !members.includes(replica))!
      await restartWithScrub(s, spare)
      for (const [i, member] of members.entries()) damage(s, member, (nth) => nth === 0 || nth % 2 === i % 2)
      members[0]!.crash()
      await expectSoon(s, 'the spare joins', () => spare.view?.activated === true)
      check(damagedValuesOf(spare) === 1, 'journal', () => `the spare lacks ${damagedValuesOf(spare)} values`)
      check(spare.view!.stateHash() === members[1]!.view!.stateHash(), 'I9', () => 'the spare has another state')
      members[0]!.start()
      await expectSoon(s, 'the spare knows of the loss', () => spare.view!.journal.values!.lost.size === 1)
      await fill(s, 'second')
      check(spare.view!.journal.values!.lost.size === 0, 'journal', () => 'a value stays lost')
    },
    { ...PLAN, spares: 1 },
  ),
]
