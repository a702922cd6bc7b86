// Directed scenarios about waits that a change of epoch must not have (PROTOCOL 2, 3), and about needless copies (R6).
import { NEW_GROUP_PARAMS, NONCE_BYTES } from '@coppice/protocol'
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { repeat, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

/** Kills the member that `prepare` returns, during steady writes. No write may then wait for more than 100 ms. */
function killed(name: string, prepare: (s: Script) => Promise<ReplicaHost>, spares = 0): Scenario {
  const body = async (s: Script): Promise<void> => {
    steady(s)
    const writer = new SteadyWriter(s, 10)
    await s.sleep(1_000)
    const victim = await prepare(s)
    const from = s.c.kernel.now
    victim.crash()
    await s.sleep(400)
    writer.checkLongest(from, 100)
  }
  return untilDone(name, body, { idles: true, endsHeard: true, spares })
}

/** Kills a primary that serves a few calls a second. The recorded pause must be close to what a client notices. */
function killedPrimary(name: string, withLeader: boolean, boundMs: number): Scenario {
  const body = async (s: Script): Promise<void> => {
    steady(s)
    const writer = new SteadyWriter(s, 500)
    const primary = s.members[0]!
    const reader = s.reader(primary)
    const stopReads = repeat(s, 100, () => void reader.read('other', 10))
    await s.sleep(2_000)
    stopReads()
    const from = s.c.kernel.now
    s.crash(primary, ...(withLeader ? [s.leader] : []))
    check(await s.until(() => s.running(2), boundMs), 'I18', () => `writes paused for more than ${boundMs} ms`)
    const ms = s.c.kernel.now - from
    await s.sleep(500)
    const recordedMs = writer.history.at(-1)!.writePauseMs ?? Infinity
    check(Math.abs(recordedMs - ms) < 30, 'scenario', () => `a pause of ${ms} ms is recorded as ${recordedMs} ms`)
  }
  return untilDone(name, body, { idles: true, endsHeard: true, params: NEW_GROUP_PARAMS })
}

export const PAUSE_SCENARIOS: readonly Scenario[] = [
  killedPrimary('primary-dies-while-it-serves-rare-calls', false, 270),
  killedPrimary('primary-and-config-leader-exit-together', true, 600),
  killed('backup-dies-after-a-status-request', async (s) => {
    const backup = s.members[1]!
    const link = s.c.newClient('monitor').dial(backup.address)
    let hasLease = false
    link.onMessage = (m) => (hasLease = m.kind === 'statusAnswer' && m.status.lease !== 'none')
    link.send({ kind: 'status', requestId: 1 })
    check(await s.until(() => hasLease, 100), 'I10', () => 'the status of a healthy member shows no lease')
    link.close()
    return backup
  }),
  killed(
    'backup-dies-just-after-a-spare-has-joined',
    async (s) => {
      s.members[1]!.crash()
      await s.until(() => s.running(3))
      return s.members[1]!
    },
    1,
  ),
  killed(
    'backup-dies-before-a-spare-has-joined',
    async (s) => {
      s.members[1]!.crash()
      await s.until(() => s.running(2))
      return s.members[1]!
    },
    1,
  ),
  untilDone(
    'client-follows-a-failover-at-once',
    async (s) => {
      const link = s.c.newClient('searching').dial(s.members[1]!.address)
      let epoch: number | undefined
      link.onMessage = (m) => (epoch = m.kind === 'config' ? m.configuration?.epoch : epoch)
      link.send({ kind: 'getConfig', requestId: 0, group: s.c.oracle.registers.newest!.group })
      await s.until(() => epoch === 1)
      s.members[0]!.crash()
      await s.until(() => s.running(2))
      check(await s.until(() => epoch === 2, 100), 'I18', () => 'the client was not told of the new epoch')
      link.close()
    },
    { idles: true, endsHeard: true },
  ),
  untilDone('client-reaches-the-next-primary-before-its-activation', async (s) => {
    const [old, backup] = s.members as [ReplicaHost, ReplicaHost]
    old.crash()
    await s.until(() => s.c.events.has('sealed'))
    for (const { disk } of s.c.configs) disk.hanging = true
    await s.until(() => backup.view!.meta.epoch === 2)
    const link = s.c.newClient('early').dial(backup.address)
    let named: string | undefined
    link.onMessage = (m) => (named = m.kind === 'refused' ? m.primary : named)
    link.send({ kind: 'register', nonce: new Uint8Array(NONCE_BYTES) })
    await s.until(() => named !== undefined)
    check(named !== old.id, 'I18', () => 'the client was sent back to the dead primary')
    link.close()
    for (const { disk } of s.c.configs) disk.release()
  }),
  untilDone('slow-member-is-cured-while-its-removal-is-delayed', async (s) => {
    const writer = new SteadyWriter(s, 100)
    s.c.network.delayByHost.set(s.members[1]!.id, 150)
    // The disks must hang before the member is suspected, which takes more than three seconds.
    await s.sleep(2_500)
    for (const { disk } of s.c.configs) disk.hanging = true
    await s.until(() => s.c.events.has('memberSuspected'))
    s.c.network.delayByHost.clear()
    await s.sleep(4_500)
    for (const { disk } of s.c.configs) disk.release()
    await writer.checkHealthy()
    writer.checkEpochs()
  }),
  // A round trip takes longer than the shortest retransmission timeout, and a backup leaves while a record is under way.
  untilDone('records-cross-long-thin-links-once', async (s) => {
    steady(s)
    const [primary, staying, leaving] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
    const client = s.client('large')
    await client.put('x')
    s.c.network.delayByHost.set(primary.id, 150)
    s.c.network.bytesPerMsByHost.set(primary.id, 5)
    let bytes = 0
    s.onMessage((_from, to, m) => {
      if (to === staying.id)
        bytes += m.kind === 'append' ? m.record.length : m.kind === 'logChunk' ? m.records.length : 0
    })
    await client.put('x', 5_000, 3_000)
    const second = client.put('x', 8_000, 10_000)
    await s.sleep(300)
    leaving.leave(10_000)
    await second
    check(await s.until(() => s.running(2)), 'I18', () => `${leaving.id} could not leave`)
    check(bytes < 14_000, 'I18', () => `${bytes} bytes were sent for 13,000 bytes of values`)
  }),
]
