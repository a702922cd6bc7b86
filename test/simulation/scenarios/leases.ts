// Directed scenarios about which members may hold a lease while leaders and epochs change (PROTOCOL 1 P4, 2.6, 3 L2,
// L4).
import type { AdminResult } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted, type Script } from '../kit/script.ts'

/** Returns when the operator has been told that lease reads are off. */
async function turnLeaseReadsOff(s: Script): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<AdminResult>()
  s.c.requestLeaseReads(false, resolve)
  const { ok, message } = await promise
  check(ok, 'L5', () => message)
}

export const LEASE_SCENARIOS: readonly Scenario[] = [
  // A member that holds a lease is partitioned, and an operator immediately requests an epoch without that member. The
  // change must wait until the lease has expired.
  scripted('member-is-cut-off-and-left-out', async (s) => {
    const [primary, backup, holder] = s.members
    await s.sleep(800)
    await s.until(() => holder!.view!.leaseValid(holder!.clock.now()))
    s.cut(holder!.id, s.c.names)
    s.c.requestReconfiguration([primary!, backup!])
    await s.until(() => s.c.oracle.registers.epoch > 1, 3_000)
  }),
  // A member that holds a lease is paused, and appears to have exited because a proxy refuses connections to it. The
  // failover starts immediately, but must still wait until the member's lease has expired.
  scripted(
    'holder-seems-to-have-ended',
    async (s) => {
      const [, , holder] = s.members
      await s.until(() => holder!.view!.leaseValid(holder!.clock.now()))
      holder!.pause(200, true)
      await s.until(() => s.c.oracle.registers.epoch > 1)
      check(!holder!.paused, 'L4', () => 'the epoch began before the lease was over')
      await s.sleep(200)
    },
    { endsHeard: true },
  ),
  // A primary is killed and its port refuses connections, so the failover does not wait for T_fail.
  scripted(
    'primary-is-killed-and-its-port-refuses',
    async (s) => {
      const [primary] = s.members
      const { leaseMs } = s.c.plan.params
      primary!.crash()
      check(await s.until(() => s.running(2), leaseMs + 50), 'I10', () => 'more was waited for than its lease')
    },
    { endsHeard: true },
  ),
  // A config leader is deposed without knowing it. One member can reach no other config server, and keeps asking the
  // deposed leader for leases.
  scripted('deposed-leader-is-asked-for-leases', async (s) => {
    const old = s.leader
    const lonely = s.members[2]!
    await s.coup(() => {
      s.cut(
        lonely.id,
        s.c.names.filter((id) => id !== old.id),
      )
      s.cut(
        old.id,
        s.c.names.filter((id) => id !== lonely.id),
      )
    })
    await s.until(() => s.c.oracle.registers.epoch > 1)
    await s.sleep(200)
  }),
  // The host of a member that holds a lease is suspended, and a new epoch starts without that member. When the host
  // wakes, its monotonic clock has not advanced.
  scripted('member-sleeps-and-is-left-out', async (s) => {
    const [primary, backup, holder] = s.members
    await s.until(() => holder!.view!.leaseValid(holder!.clock.now()))
    holder!.sleeps(3_000, true)
    s.c.requestReconfiguration([primary!, backup!])
    await s.until(() => s.c.oracle.registers.epoch > 1, 2_900)
    await s.until(() => !holder!.paused, 3_000)
    await s.sleep(50)
  }),
  // Just after lease reads were turned off, a member's virtual machine is paused with all its clocks. It misses a new
  // epoch and a write, and is asked for that key when it resumes. With a lease, it would return the old value.
  scripted('member-is-paused-with-its-clocks', async (s) => {
    const [, , holder] = s.members
    const [writer, reader] = [s.client('writer'), s.reader(holder!)]
    await writer.puts('k', 1)
    await s.until(() => holder!.view!.leaseValid(holder!.clock.now()))
    await turnLeaseReadsOff(s)
    await s.sleep(20)
    check((await reader.read('k', 100)) !== undefined, 'I10', () => 'a member does not answer without a lease')
    s.cut(holder!.id, s.c.names)
    holder!.sleeps(3_000, false)
    await writer.puts('k', 1)
    await s.until(() => !holder!.paused)
    await reader.read('k', 500)
  }),
  // A restarted member asks for a lease, because it does not know the group's parameters yet.
  scripted('member-restarts-without-lease-reads', async (s) => {
    await turnLeaseReadsOff(s)
    const [, , member] = s.members
    member!.crash()
    member!.start()
    await s.sleep(1_000)
  }),
  // A member gets a lease from the config leader, and a new leader is elected right afterwards. The new leader is
  // immediately asked for an epoch without that member.
  scripted('new-leader-is-asked-at-once', async (s) => {
    const old = s.leader
    const [primary, backup, holder] = s.members
    await s.until(() => holder!.view!.leaseValid(holder!.clock.now()))
    const rival = await s.coup((newLeader) => {
      s.join(old.id, [newLeader.id])
      s.cut(holder!.id, s.c.names)
    })
    await s.until(() => rival.view?.chosen('main') !== undefined)
    s.c.requestReconfiguration([primary!, backup!])
    await s.until(() => s.c.oracle.registers.epoch > 1, 3_000)
  }),
  // The config leader proposes to activate a new epoch, and the proposal's messages are lost for a while. Meanwhile a
  // member that was partitioned reconnects and requests a lease for the old epoch.
  scripted('activation-on-its-way', async (s) => {
    const [, , away] = s.members
    const found = s.lose((_from, _to, message) => message.kind === 'propose' && message.value.epoch > 1)
    let proposed = false
    s.c.onEvent = (_node, name, fields) => (proposed ||= name === 'attemptStep' && fields['step'] === 'activate')
    s.cut(away!.id, s.c.names)
    await s.until(() => proposed)
    await s.sleep(250)
    s.join(away!.id, s.c.names)
    await s.until(() => away!.view!.leaseValid(away!.clock.now()), 1_200)
    found()
    await s.until(() => s.c.oracle.registers.epoch > 1)
  }),
]
