// Scenarios in which hosts die, pause, are partitioned or lose their disks, one at a time or all at once.
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { at, backupOf, onceThat, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

export const MACHINE_SCENARIOS: readonly Scenario[] = [
  scenario('calm', () => undefined),
  at('primary-crashes', (c, n) => n.crash(c.primary)),
  at('primary-never-returns', (c) => {
    const { primary } = c
    if (primary === undefined) return
    primary.retired = true
    primary.crash()
  }),
  at('backup-crashes', (c, n) => n.crash(backupOf(c))),
  at('leader-crashes', (c, n) => n.crash(c.leader)),
  at('primary-and-leader-crash', (c, n) => {
    n.crash(c.primary)
    n.crash(c.leader)
  }),
  at('all-crash-at-once', (c, n) => {
    for (const host of c.hosts) n.crash(host)
  }),
  at('all-replicas-crash-at-once', (c, n) => {
    for (const host of c.replicas) n.crash(host)
  }),
  at('primary-pauses', (c) => c.primary?.pause(3_000)),
  at('backup-pauses', (c) => backupOf(c)?.pause(3_000)),
  at('leader-pauses', (c) => c.leader?.pause(3_000)),
  at('primary-is-cut-off', (_c, n) => n.inject('isolatePrimary')),
  at('leader-is-cut-off', (_c, n) => n.inject('isolateLeader')),
  at('primary-disk-hangs', (_c, n) => n.inject('hangPrimaryDisk')),
  // A backup loses its disk and returns under its old name. The cluster must treat it as a new replica, not as a
  // lagging member.
  at('wiped-store-returns', (c) => {
    const backup = backupOf(c)
    backup?.wipe()
    c.kernel.after(300, () => backup?.start())
  }),
  at('wiped-primary-returns', (c) => {
    const { primary } = c
    primary?.wipe()
    c.kernel.after(300, () => primary?.start())
  }),
  // The primary restarts before its failure is detected. The restarted primary must not propose entries in the same
  // epoch again.
  at('primary-restarts-fast', (c) => {
    const { primary } = c
    primary?.crash()
    c.kernel.after(5, () => primary?.start())
  }),
  // A backup is down for so long that the entries it lacks are compacted away. When it returns, only a full snapshot
  // can bring it up to date.
  at(
    'absent-for-a-long-time',
    (c) => {
      const backup = backupOf(c)
      backup?.crash()
      c.kernel.after(5_000, () => backup?.start())
    },
    { snapshotEveryBytes: 1_500, minLogBytesKept: 0, healMs: 10_000, spares: 0 },
  ),
  // A member's disk is restored from an old copy, with its old storeId. That member is then the only one that responds.
  scenario(
    'store-restored-from-an-old-copy',
    (c) => {
      const backup = backupOf
      c.kernel.at(2_000, () => {
        const chosen = backup(c)
        const image = chosen?.store.save()
        if (chosen === undefined || image === undefined) return
        c.kernel.at(2_200, () => c.primary?.pause(1_600))
        c.kernel.at(5_500, () => {
          for (const replica of c.replicas) replica.crash()
          chosen.store.restore(image)
          chosen.start()
        })
        c.kernel.at(8_000, () => {
          for (const replica of c.replicas) replica.start()
        })
      })
    },
    { params: { ...NEW_GROUP_PARAMS, minReplicas: 1 }, spares: 0, healMs: 10_000 },
  ),
  onceThat(
    'primary-dies-with-operations-in-flight',
    (c) => (c.primary?.view?.nextIndex ?? 0) > (c.primary?.view?.commitIndex ?? 0) + 2,
    (c) => {
      const { primary } = c
      primary?.crash()
      c.kernel.after(400, () => primary?.start())
    },
  ),
]
