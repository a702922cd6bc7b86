// Scenarios in which copies of stores start beside or instead of their originals (PROTOCOL M1 to M8, P5).
import { DEFAULT_GROUP, type ServerAddress } from '@coppice/protocol'
import { check, type ConfigHost, type Copies, type Host, type Plan, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

export type Three<H> = [H, H, H]

/** Longer than any decision of a `StoreGuard` takes, in ms. */
export const DECIDED_MS = 10_000

export function withCopies(
  name: string,
  body: (s: Script, copies: Copies) => Promise<void>,
  plan: Partial<Plan> = {},
): Scenario {
  const play = async (s: Script): Promise<void> => {
    await body(s, s.c.copies!)
    s.c.healNow()
  }
  return scripted(name, play, { copies: true, zoned: false, healMs: 40_000, ...plan })
}

export function expect(isTrue: boolean, what: string): void {
  check(isTrue, 'I20', () => `expected that ${what}`)
}

/** The leader, followed by the other config servers. */
function configsOf(s: Script): Three<ConfigHost> {
  return [s.leader, ...s.c.configs.filter((host) => host !== s.leader)] as Three<ConfigHost>
}

export async function nextEpoch(s: Script): Promise<void> {
  const { epoch } = s.c.oracle.registers
  while (!(await s.until(() => s.running(epoch + 1), 300))) s.c.requestHandover(s.members[1]!)
}

/** Starts the copies, which must all stop without having disturbed the cluster. */
async function expectRefused(s: Script, copies: readonly Host[]): Promise<void> {
  const { leader } = s
  const { ballot } = leader.view!
  const { epoch } = s.c.oracle.registers
  for (const copy of copies) copy.start()
  expect(await s.until(() => copies.every(({ alive }) => !alive), DECIDED_MS), 'the copies stop')
  await s.sleep(1_500)
  expect(leader.view?.ballot === ballot && s.c.oracle.registers.epoch === epoch, 'the originals keep their roles')
  const reported = s.c.configs.flatMap((host) => s.c.copies!.board.guardOf(host)!.holders.copies)
  for (const { address } of copies)
    expect(
      reported.some((each) => each.refusedAddress === address),
      `${address} is reported`,
    )
}

/** Returns a copy of the leader that lacks an epoch, which `stale` lacks too and only `witness` can tell them about. */
async function outdatedCopy(s: Script, copies: Copies) {
  const [leader, witness, stale] = configsOf(s)
  const copy = copies.take(leader, { address: leader.address })
  s.lose((from, to, { kind }) => from === leader.id && to === stale.id && kind === 'propose' && leader.alive)
  await nextEpoch(s)
  return { copy, witness }
}

/** Moves the config servers in turn. Each gets the current list, or its first one with a new entry for itself. */
async function moveConfigServers(s: Script, copies: Copies, getsCurrentList: boolean) {
  const listOf = (): ServerAddress[] => s.c.configs.map(({ id, address }) => ({ id, address }))
  const first = listOf()
  for (const host of s.c.configs.slice()) {
    const moved = { id: host.id, address: `${host.id}:8000` }
    const peers = (getsCurrentList ? listOf() : first).map((each) => (each.id === host.id ? moved : each))
    copies.startInstead(copies.take(host, { address: moved.address, peers }))
    const isKnown = (): boolean => s.c.configs.every((each) => each.registeredAt(host) === moved.address)
    expect(await s.until(isKnown, DECIDED_MS), `the move of ${host.id} is registered`)
    await s.sleep(2_000)
  }
  return listOf()
}

export const COPY_SCENARIOS: readonly Scenario[] = [
  withCopies('copies-start-beside-their-originals', async (s, copies) => {
    const originals = [s.leader, s.c.primary!]
    const moved = originals.map((host) => copies.take(host))
    const inPlace = originals.map((host) => copies.take(host, { address: host.address }))
    await s.client('writer').puts('k', 3)
    await expectRefused(s, moved)
    await expectRefused(s, inPlace)
  }),

  withCopies('copies-reach-all-but-their-originals', async (s, copies) => {
    const hosts = [configsOf(s)[1], s.c.primary!].map((host) => copies.take(host))
    for (const { id, name } of hosts) s.cut(name, [id])
    await expectRefused(s, hosts)
  }),

  withCopies('copy-is-cut-off', async (s, copies) => {
    const { leader } = s
    const copy = copies.take(leader)
    s.cut(copy.name, s.c.names)
    copy.start()
    await s.sleep(6_000)
    await nextEpoch(s)
    s.c.network.healAll()
    expect((await s.until(() => !copy.alive, DECIDED_MS)) && leader.alive, 'the original stays')
  }),

  // The original returns while the moved server is down, and then the moved server returns too.
  withCopies('store-moves-away-and-back', async (s, copies) => {
    const original = s.members[2]!
    const moved = copies.take(original)
    const isMember = (host: ReplicaHost): boolean => s.members.includes(host) && s.running(1)
    original.crash()
    moved.start()
    expect(await s.until(() => isMember(moved), DECIDED_MS), 'the moved replica becomes a member')
    await s.client('writer').puts('k', 3)
    moved.crash()
    original.start()
    expect(await s.until(() => isMember(original), DECIDED_MS), 'the original becomes a member again')
    await s.sleep(1_000)
    await expectRefused(s, [moved])
  }),

  withCopies('snapshot-of-a-lost-disk-starts', async (s, copies) => {
    const host = s.members[2]!
    const snapshot = copies.take(host)
    host.wipe()
    await s.until(() => s.running(2))
    host.start()
    const members = [...s.members.slice(0, 2), host]
    while (!(await s.until(() => s.members.includes(host) && s.running(3), 1_000))) s.c.requestReconfiguration(members)
    await s.sleep(1_000)
    let links = 0
    copies.board.onLinked = (from, to) =>
      void (from === snapshot && [s.leader, s.c.primary].includes(to as never) && links++)
    const { epoch } = s.c.oracle.registers
    snapshot.start()
    await s.client('writer').puts('k', 3)
    await s.sleep(4_000)
    expect(links === 0 && s.c.oracle.registers.epoch === epoch, `the member keeps its links, but lost ${links}`)
  }),

  withCopies('config-server-is-rolled-back', async (s, copies) => {
    const { copy, witness } = await outdatedCopy(s, copies)
    s.lose((from, _to, m) => from === witness.id && (m.kind === 'promise' || m.kind === 'preVote'))
    copies.startInstead(copy)
    await nextEpoch(s)
  }),

  withCopies('rolled-back-member-is-asked-for-a-key', async (s, copies) => {
    const client = s.client('writer')
    await client.puts('x', 2)
    await s.sleep(300)
    const backup = s.members[1]!
    const copy = copies.take(backup, { address: backup.address })
    await client.puts('x', 2)
    copies.startInstead(copy)
    await s.until(() => copy.view?.activated === true)
    expect((await s.reader(copy).read('unwritten', 200)) === undefined, 'a member that lacks writes serves no read')
  }),

  // The primary counts the lost acknowledgement, so it can commit the write at any moment.
  withCopies('member-is-rolled-back-before-a-commit', async (s, copies) => {
    const client = s.client('writer')
    await client.puts('x', 2)
    await s.sleep(300)
    const [, backup, late] = s.members as Three<ReplicaHost>
    const copy = copies.take(backup, { address: backup.address })
    const deliver = s.lose((from, _to, { kind }) => kind === 'seal' || (from === late.id && kind === 'appendAck'))
    void client.put('x')
    await s.sleep(30)
    copies.startInstead(copy)
    await s.until(() => copy.view?.activated === true)
    await s.sleep(300)
    expect((await s.reader(copy).read('x', 200)) === undefined, 'a member that lacks writes serves no read')
    deliver()
  }),

  ...[false, true].map((isEpochLost) =>
    withCopies(`member-without-a-spare-loses-${isEpochLost ? 'an-epoch' : 'entries'}`, async (s, copies) => {
      const client = s.client('writer')
      const [survivor, outdated] = s.members as Three<ReplicaHost>
      s.crash(...s.c.replicas.filter((host) => host !== survivor && host !== outdated))
      await s.until(() => s.running(2))
      const copy = copies.take(outdated, { address: outdated.address })
      if (isEpochLost) await nextEpoch(s)
      await client.puts('x', 3)
      await s.sleep(300)
      copies.startInstead(copy)
      expect((await client.put('y', DECIDED_MS)) === 'ok', 'the group continues without an operator')
      expect(typeof (await s.reader(copy).read('x', 1_000)) === 'string', 'the member has the lost writes again')
    }),
  ),

  withCopies('config-server-restarts-while-another-is-down', async (s) => {
    const [leader, other] = configsOf(s)
    s.crash(leader, other)
    other.start()
    expect(await s.until(() => s.c.leader !== undefined, DECIDED_MS), 'two config servers elect a leader')
  }),

  // No other server has seen the original's ballots, so the copy cannot learn of them.
  withCopies('copy-repeats-a-candidacy', async (s, copies) => {
    const [leader, candidate] = configsOf(s)
    const copy = copies.take(candidate, { address: candidate.address })
    const rounds: number[] = []
    s.onMessage((from, _to, m) => m.kind === 'prepare' && from === candidate.id && rounds.push(m.ballot.round))
    const hear = s.lose((from, _to, { kind }) => kind === 'prepare' || (kind === 'preVote' && from !== candidate.id))
    leader.crash()
    await s.until(() => rounds.length > 0)
    const used = rounds.splice(0)
    copies.startInstead(copy)
    await s.until(() => rounds.length > 0)
    expect(!used.includes(rounds[0]!), 'the copy has a ballot of its own')
    hear()
  }),

  withCopies('all-servers-get-new-addresses', async (s, copies) => {
    await s.client('writer').puts('k', 3)
    const former = s.c.hosts.map(({ address }) => address)
    const peers = s.c.configs.map(({ id }) => ({ id, address: `${id}:8000` }))
    const all = [...s.c.configs, ...s.c.replicas]
    s.crash(...all)
    copies.board.onDialed = ({ name }, address) => expect(!former.includes(address), `${name} does not dial ${address}`)
    for (const host of all) {
      copies.startInstead(copies.take(host, { address: `${host.id}:8000`, peers }))
      await s.sleep(1_000)
    }
    expect(await s.until(() => s.members.length === 3 && s.running(2), DECIDED_MS), 'the group is whole again')
  }),

  withCopies('config-servers-move-one-at-a-time', async (s, copies) => {
    await moveConfigServers(s, copies, false)
    const replica = s.members[2]!
    replica.crash()
    await s.until(() => s.running(2))
    const dialed = new Set<string>()
    copies.board.onDialed = (from, address) => void (from === replica && dialed.add(address))
    replica.start()
    expect(
      await s.until(() => dialed.has(s.leader.address), DECIDED_MS),
      'a replica with the first list finds the leader',
    )
  }),

  withCopies('servers-get-a-former-list-and-restart', async (s, copies) => {
    const first = s.c.configs.map(({ id, address }) => ({ id, address }))
    const second = await moveConfigServers(s, copies, true)
    for (const host of s.c.hosts.slice() as (ConfigHost | ReplicaHost)[]) {
      copies.startInstead(copies.take(host, { address: host.address, peers: second }))
      await s.sleep(3_000)
    }
    const all = [...s.c.configs, ...s.c.replicas]
    const former = all.map(({ address }) => address)
    s.crash(...all)
    copies.board.onDialed = ({ name }, address) => expect(!former.includes(address), `${name} does not dial ${address}`)
    const clones = all.map((host) =>
      copies.take(host, { address: `${host.id}:${host.role === 'config' ? 7000 : 9000}`, peers: first }),
    )
    // Alone, no clone can have its list rewritten.
    for (const clone of clones) {
      copies.startInstead(clone)
      await s.sleep(500)
      clone.crash()
    }
    for (const clone of clones) clone.start()
    expect((await s.client('writer').put('k', 2 * DECIDED_MS)) === 'ok', 'the clones serve')
  }),

  // Hosts 1 and 2 serve without host 3. Then host 1 is rolled back, and serves with host 3 while host 2 is down.
  withCopies('two-histories-meet', async (s, copies) => {
    const { c } = s
    const [c1, c2, c3] = configsOf(s)
    const [r1, r2, r3] = s.members as Three<ReplicaHost>
    const rolledBack = [c1, r1].map((host) => copies.take(host, { address: host.address }))
    s.crash(c3, r3)
    await s.until(() => s.running(2))
    await s.client('writer').puts('lost', 3)
    // The history that is going to lose gets the higher ballot.
    for (let elections = 0; elections < 4; elections++) {
      const { leader } = s
      leader.crash()
      leader.start()
      await s.until(() => c.leader?.view?.chosen(DEFAULT_GROUP) !== undefined)
      await s.sleep(50)
    }
    s.crash(c2, r2)
    copies.expectFork()
    for (const copy of rolledBack) copies.startInstead(copy)
    for (const host of [c3, r3]) host.start()
    await s.until(() => r3.view?.activated === true && r3.view.meta.epoch > 1)
    const { checkpointId } = r3.store.meta
    const kept = r2.store.end
    c.onEvent = (node, name) =>
      name === 'historyForked' && node === r2.id && c.kernel.after(0, () => r2.crash('fenced'))
    // Only promises can decide between the histories, and that of c2 arrives first.
    for (const host of c.configs) host.disk.slowness = host === c2 ? 1 : 20
    c2.start()
    await s.sleep(5_000)
    for (const { id, view } of c.configs)
      expect(view!.chosen(DEFAULT_GROUP)?.checkpointId === checkpointId, `${id} has the history that was serving`)
    // Only the config leader can notice the history of a replica that is not asked to join.
    s.lose((_from, _to, { kind }) => kind === 'learn')
    r2.start()
    expect((await s.until(() => !r2.alive, DECIDED_MS)) && r2.store.end === kept, 'the other history is kept and named')
  }),

  withCopies('leader-is-confirmed-and-cannot-commit', async (s) => {
    const { leader } = s
    const { ballot } = leader.view!
    const hear = s.lose((from, _to, { kind }) => from === leader.id && kind === 'propose')
    s.c.primary!.crash()
    expect(await s.until(() => leader.view!.ballot !== ballot, DECIDED_MS), 'the leader steps down')
    hear()
  }),
]
