// Directed scenarios for the etcd operations.
import * as wire from '@coppice/vkv/etcd'
import { check } from '../kernel/violation.js'
import { scripted } from './mutant-kit.js'
import type { Scenario } from './scenarios.js'

export const ETCD_SCENARIOS: readonly Scenario[] = [
  // The clients keep working while members crash and return from snapshots.
  scripted(
    'etcd-clients-through-failovers',
    async (s) => {
      const { etcd } = s.w
      const progress = async (): Promise<void> => {
        const enough = etcd.comparisons + 60
        check(await s.until(() => etcd.comparisons >= enough, 6_000), 'I10', () => 'the etcd clients make no progress')
      }
      for (const member of s.members.slice(0, 2).toReversed()) {
        await progress()
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      await progress()
      check(etcd.contentions > 0, 'etcd', () => 'no two clients ever wanted the lock at the same time')
    },
    { etcd: true, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 20_000 },
  ),
  scripted(
    'etcd-lease-through-outages',
    async (s) => {
      const holder = s.client('holder')
      const succeeds = async (request: wire.EtcdRequest): Promise<boolean> =>
        wire.decodeEtcdReply(await holder.clerk.submit(wire.encodeEtcdRequest(request))).status === wire.EtcdStatus.OK
      const renew = (): Promise<boolean> => succeeds({ kind: wire.OP_ETCD_KEEP_ALIVE, id: 1n })
      // The config servers stop too, so that the primary keeps its epoch and its log.
      const outage = async (primaryMs: number, othersMs: number): Promise<void> => {
        await s.until(() => s.members.length === 3 && s.running(1))
        const [primary, ...backups] = s.members
        if (primaryMs > 0) primary!.pause(primaryMs)
        for (const host of [...backups, ...s.c.configs]) host.pause(othersMs)
        for (let ms = 0; ms < othersMs; ms += 250) {
          void holder.put('x', 20_000)
          await s.sleep(250)
        }
        await holder.puts('x', 1)
      }
      await succeeds({ kind: wire.OP_ETCD_GRANT, id: 1n, ttlSeconds: 4 })
      for (const primaryMs of [0, 5_000, 10_000]) {
        await outage(primaryMs, 10_000)
        check(
          await renew(),
          'etcd',
          () => `a lease has ended in an outage, of which the primary missed ${primaryMs} ms`,
        )
      }
      for (let i = 0; i < 2; i++) await outage(0, 5_000)
      check(!(await renew()), 'etcd', () => 'two outages have kept a lease that nobody renews')
    },
    // A plan with `sliceWork` uses the newest version of the store.
    { etcd: false, sliceWork: 100_000, healMs: 60_000 },
  ),
]
