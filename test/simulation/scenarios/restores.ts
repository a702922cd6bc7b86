// Directed scenarios about restores, and about what `coppice recover` reports of the completeness of a survivor's log
// (PROTOCOL P7, P8).
import { INDEXES_OF_A_LIFE } from '@coppice/protocol'
import { check, type Cluster } from '@coppice/sim/internal/kit'
import { restoreInto, stateIn } from '../kit/rebuild.ts'
import { scenario, type Scenario, when } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

const RESTORED_AT = INDEXES_OF_A_LIFE + 77

/**
 * The restored replica registers and goes down. All config servers then restart, and only after that do the empty
 * replicas start.
 */
function restoredReplicaGoesDown(name: string, then: (c: Cluster) => void): Scenario {
  const play = (c: Cluster): void => {
    const [restored, ...empty] = [c.replicas.at(-1)!, ...c.replicas.slice(0, -1)]
    restoreInto(c, restored, stateIn(restored.store, c.bytes), RESTORED_AT)
    for (const { id } of empty) for (const config of c.configs) c.network.block(id, config.id)
    const isRegistered = (): boolean => c.oracle.registers.newest?.servers.length === 1
    when(c, isRegistered, () => {
      restored.crash()
      for (const config of c.configs) config.crash()
      for (const config of c.configs) config.start()
      c.network.healAll()
      then(c)
    })
    c.onEvent = (_node, event, { start }) => {
      if (event === 'attemptActivated')
        check(Number(start) >= RESTORED_AT, 'P7', () => 'the group started empty although a backup was restored')
    }
  }
  return scenario(name, play, { clients: 0, verifier: false, wanted: 3, spares: 1 })
}

export const RESTORE_SCENARIOS: readonly Scenario[] = [
  restoredReplicaGoesDown('restored-replica-goes-down-and-the-leader-restarts', () => undefined),
  restoredReplicaGoesDown('operator-names-empty-members-for-a-restored-group', (c) =>
    when(
      c,
      () => c.oracle.registers.newest?.servers.length === c.replicas.length,
      () => c.requestReconfiguration(c.replicas.slice(0, -1)),
    ),
  ),
  // The old primary has an entry that no other replica received. It has stored no commit index,
  // and its source sends no lineage. It therefore truncates all entries of its last epoch before copying the log again.
  scripted('former-primary-cuts-committed-entries-to-catch-up', async (s) => {
    const old = s.members[0]!
    const client = s.client('writer')
    await client.puts('k', 3)
    s.cut(old.id, s.c.names)
    void client.put('k')
    await s.until(() => s.running(2) && !s.members.includes(old))
    await s.client('later').puts('k', 1)
    old.crash()
    old.store.commitIndex = 0
    old.forgetTime()
    s.onMessage((_from, _to, message) => message.kind === 'fetchRefused' && delete message.lineage)
    old.start()
    s.join(old.id, s.c.names)
    await s.until(() => s.members.includes(old))
  }),
]
