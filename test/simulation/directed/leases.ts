// Scenarios in which a member holds a lease while the rest of the cluster moves on (PROTOCOL 3, L1–L4; 4, ping).
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { at, backupOf, cutOff, START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

export const LEASE_SCENARIOS: readonly Scenario[] = [
  // L5: an operator keeps turning lease reads off and on, under the faults that the seed has planned.
  scenario(
    'lease-reads-are-switched-under-faults',
    (c, nemesis) => {
      nemesis.start()
      for (let ms = START_MS; ms < c.plan.healMs; ms += 400)
        c.kernel.at(ms, () => c.requestLeaseReads(c.oracle.registers.newest?.params.leaseReads === false))
    },
    { sleeps: 'all' },
  ),
  // A backup keeps a lease and cannot be notified of the next epoch. The leader dies, and its successor must wait for
  // that lease.
  at('leaseholder-cut-off-while-leaders-change', (c, n) => {
    const backup = backupOf(c)
    if (backup === undefined) return
    for (const name of c.names) {
      if (name === backup.id) continue
      c.network.block(name, backup.id)
      c.network.block(backup.id, name)
    }
    n.crash(c.leader)
    c.kernel.after(4_000, () => c.network.healAll())
  }),
  // A deposed config leader can reach only one member, and does not learn that it was deposed. Its own timeout would
  // make it step down only much later.
  at(
    'leaseholder-served-by-a-deposed-leader',
    (c) => {
      const { leader } = c
      const backup = backupOf(c)
      if (leader === undefined || backup === undefined) return
      cutOff(c, [leader.id, backup.id])
      c.kernel.after(4_500, () => c.network.healAll())
    },
    { election: { heartbeatMs: 100, stepDownMs: 6_000, timeoutMs: 700 } },
  ),
  // A new leader is elected within one lease period, and an operator immediately requests a change. The member that
  // holds a lease cannot be notified of that change.
  at(
    'leaseholder-cut-off-while-an-operator-moves-on',
    (c) => {
      const { leader } = c
      const backup = backupOf(c)
      if (leader === undefined || backup === undefined) return
      cutOff(c, [backup.id])
      leader.crash()
      const others = c.replicas.filter((r) => r.id !== backup.id).slice(0, c.plan.wanted)
      for (let i = 0; i < 10; i++) c.kernel.after(100 + 60 * i, () => c.requestReconfiguration(others))
      c.kernel.after(2_500, () => leader.start())
      c.kernel.after(3_000, () => c.network.healAll())
    },
    {
      election: { heartbeatMs: 30, stepDownMs: 150, timeoutMs: 150 },
      params: { ...NEW_GROUP_PARAMS, leaseMs: 2_000, failMs: 2_000 },
      latencyMs: 0.4,
      diskMs: 0.3,
    },
  ),
  // A member is being removed from the group. While the config service is very slowly activating the next epoch, that
  // member reconnects and requests a lease.
  scenario('leaseholder-returns-while-the-activation-hangs', (c) => {
    const hang = (hanging: boolean): void => {
      for (const config of c.configs) {
        if (hanging) config.disk.hanging = true
        else config.disk.release()
      }
    }
    let done = false
    c.onEvent = (_node, name, fields) => {
      if (done || name !== 'attemptStep' || fields['step'] !== 'activate' || c.kernel.now < START_MS) return
      done = true
      hang(true)
      c.kernel.after(5, () => c.network.healAll())
      c.kernel.after(550, () => hang(false))
    }
    c.kernel.at(START_MS, () => {
      const backup = backupOf(c)
      if (backup !== undefined) cutOff(c, [backup.id])
    })
  }),
  // Two members enter a new epoch, and then the config leader that started the epoch dies. Those two members can reach
  // only each other and the clients, while the rest of the cluster continues without them.
  scenario(
    'island-in-an-epoch-that-never-ran',
    (c) => {
      let done = false
      c.onEvent = (node, name, fields) => {
        if (done || name !== 'attemptStep' || fields['step'] !== 'relinquish' || c.kernel.now < START_MS) return
        done = true
        const members = c.oracle.registers.newest?.members ?? []
        const island = c.replicas
          .filter((r) => r.store.meta.epoch === fields['epoch'] && members.includes(r.id))
          .slice(0, 2)
        c.kernel.after(0, () => {
          c.configs.find((h) => h.id === node)?.crash()
          cutOff(
            c,
            island.map((r) => r.id),
          )
        })
        c.kernel.after(1_000, () => c.configs.find((h) => h.id === node)?.start())
        c.kernel.after(5_000, () => c.network.healAll())
      }
      c.kernel.at(START_MS, () => c.requestReconfiguration(c.replicas.slice(0, 2)))
    },
    { params: { ...NEW_GROUP_PARAMS, minReplicas: 1 }, spares: 0 },
  ),
]
