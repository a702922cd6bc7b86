// Directed scenarios about the Paxos register: acceptor, proposer and election (PROTOCOL 1, P1 to P5).
import { DEFAULT_GROUP, type ClientToConfig, type Message, type NodeId } from '@coppice/protocol'
import { type ConfigHost, check, askOnce } from '@coppice/sim/internal/kit'
import { scripted, type Script } from '../kit/script.ts'
import type { Scenario } from '../directed/index.ts'

const LONG = { healMs: 14_000 }

export const PAXOS_SCENARIOS: readonly Scenario[] = [
  // Two values are chosen. Then their proposals and acknowledgements arrive a second time, while the next proposal
  // reaches no server.
  scripted('old-proposals-arrive-again', async (s) => {
    const replay = record(s, 'propose', 'accepted')
    await change(s)
    await change(s)
    const heal = s.lose((_from, _to, m) => m.kind === 'propose' && m.version > newestVersion(s))
    toggleAffinity(s, s.leader)
    await s.sleep(20)
    replay()
    await s.sleep(100)
    heal()
  }),
  // The messages of two earlier ballots arrive after a third leader was elected.
  scripted(
    'old-ballots-arrive-again',
    async (s) => {
      const replay = record(s, 'prepare', 'propose', 'confirm')
      for (let i = 0; i < 2; i++) {
        await change(s)
        const old = s.leader
        s.crash(old)
        await elected(s, othersThan(s, old))
        old.start()
        await s.sleep(300)
      }
      replay()
      await s.sleep(100)
    },
    LONG,
  ),
  // The promises for one ballot arrive after the candidate has moved on to a higher ballot. No other server has
  // received that higher ballot.
  scripted(
    'promises-arrive-one-ballot-late',
    async (s) => {
      const [candidate, voter] = othersThan(s, s.leader)
      s.lose((from, _to, m) => m.kind === 'preVote' && from === voter.id)
      const replay = record(s, 'promise')
      const rounds = new Set<number>()
      const heal = s.lose((_from, _to, m) => {
        if (m.kind === 'prepare') rounds.add(m.ballot.round)
        return rounds.size === 1 ? m.kind === 'promise' : m.kind === 'prepare'
      })
      s.crash(s.leader)
      await s.until(() => rounds.size === 2)
      replay()
      await s.sleep(50)
      heal()
      await elected(s, [candidate])
    },
    LONG,
  ),
  scripted(
    'next-leader-has-missed-a-value',
    async (s) => {
      const [behind, informed] = othersThan(s, s.leader)
      const heal = s.lose((_from, to, m) => m.kind === 'propose' && to === behind.id)
      await change(s)
      s.lose((from, _to, m) => m.kind === 'preVote' && from === informed.id)
      s.crash(s.leader)
      heal()
      await elected(s, [behind])
    },
    LONG,
  ),
  // A partitioned config leader proposes a value that no other server accepts. The next leader gets a different value
  // chosen under the same version. The first leader learns that this version is chosen, and then becomes the leader
  // again.
  scripted(
    'two-values-under-one-version',
    async (s) => {
      const first = s.leader
      const others = othersThan(s, first)
      const ids = others.map(({ id }) => id)
      const version = newestVersion(s) + 1
      s.cut(first.id, ids)
      toggleAffinity(s, first)
      await s.until(() => first.view?.accepted(DEFAULT_GROUP)?.version === version)
      const second = await elected(s, others)
      const steppedDown = await s.until(() => first.view?.isLeader === false, 2_000)
      check(steppedDown, 'P5', () => `${first.id} still leads, although no majority confirms it`)
      await change(s)
      const deaf = s.lose((_from, to, m) => to === first.id && (m.kind === 'propose' || m.kind === 'chosen'))
      s.join(first.id, ids)
      await s.sleep(400)
      s.lose((from, _to, m) => m.kind === 'preVote' && from !== first.id)
      s.crash(second)
      deaf()
      await elected(s, [first])
    },
    LONG,
  ),
  scripted('one-follower-cannot-hear-the-leader', async (s) => {
    const { leader } = s
    s.c.network.block(leader.id, othersThan(s, leader)[0].id)
    const deposed = await s.until(() => leader.view?.isLeader !== true, 4_000)
    check(!deposed, 'P5', () => `${leader.id} is deposed, although a majority hears it`)
  }),
]

function othersThan(s: Script, host: ConfigHost): [ConfigHost, ConfigHost] {
  return s.c.configs.filter((each) => each !== host) as [ConfigHost, ConfigHost]
}

function newestVersion(s: Script): number {
  return s.c.oracle.registers.newest!.version
}

/**
 * Waits until one of the candidates is the leader and has had time to commit the adopted values again in its own
 * ballot.
 */
async function elected(s: Script, candidates: readonly ConfigHost[]): Promise<ConfigHost> {
  const leader = (): ConfigHost | undefined => candidates.find((each) => each.view?.isLeader === true)
  await s.until(() => leader() !== undefined)
  await s.sleep(50)
  return leader()!
}

/**
 * Asks a config leader to toggle the affinity mode. This creates one new version of the Paxos register and starts no
 * epoch.
 */
export function toggleAffinity(s: Script, leader: ConfigHost): void {
  const adminId = s.fresh()
  const affinity = s.c.oracle.registers.newest!.params.affinity?.mode === 'auto' ? 'off' : 'auto'
  const request: ClientToConfig = { kind: 'admin', requestId: 1, adminId, group: DEFAULT_GROUP, to: [], affinity }
  void askOnce(s.c.newClient(`operator${adminId}`), leader.address, request, 1_000)
}

async function change(s: Script): Promise<void> {
  const before = newestVersion(s)
  toggleAffinity(s, s.leader)
  await s.until(() => newestVersion(s) > before)
  await s.sleep(20)
}

/** Records the messages of these kinds. The returned function delivers them again, as a slow network may. */
function record(s: Script, ...kinds: Message['kind'][]): () => void {
  const recorded: { from: NodeId; to: NodeId; message: Message }[] = []
  const stop = s.onMessage((from, to, message) => {
    if (kinds.includes(message.kind)) recorded.push({ from, to, message })
  })
  return () => {
    stop()
    const { nodes } = s.c.network
    for (const { from, to, message } of recorded) {
      const { id, storeId, speaks } = nodes.get(from)!
      const target = nodes.get(to)!
      if (target.alive) s.c.kernel.after(0, () => target.receive({ id, storeId, version: speaks }, message))
    }
  }
}
