// A group whose members' disks are nearly full helps itself, or says what is wrong (PROTOCOL 2).
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { describe, expect, it } from 'vitest'
import { Network } from '../../support/network.ts'

const MiB = 1024 * 1024
const LOW = 141 * MiB

function running(replicas: number): Network {
  const net = new Network({ configs: 1, replicas })
  net.untilActive(['r1', 'r2', 'r3'])
  return net
}

/** One after the other, the primary last: what the leader knows of the others is never older. */
function leave(net: Network, bytes: number): void {
  for (const id of ['r4', 'r3', 'r2', 'r1']) {
    net.replicas.get(id)!.freeDiskBytes = bytes
    net.runFor(500)
  }
}

function note(net: Network): string {
  net.replies.length = 0
  net.ask('c1', 7, { kind: 'status', requestId: 1 })
  const answer = net.replies[0]!.message
  return answer.kind === 'statusAnswer' ? answer.status.note : ''
}

describe('a full disk', () => {
  it('a full primary hands over, and is then replaced', () => {
    const net = running(4)
    net.replicas.get('r1')!.freeDiskBytes = LOW
    net.untilActive(['r2', 'r1', 'r3'])
    net.untilActive(['r2', 'r4', 'r3'])
    const [handed, replaced] = net.main!.history.slice(1).map((line) => line.detail)
    expect(handed).toBe('r1 has only 141 MiB of disk left: r2 leads')
    expect(replaced).toBe('r1 has only 141 MiB of disk left: r4 takes its place')
  })

  it('a full backup is replaced by a spare', () => {
    const net = running(4)
    net.replicas.get('r3')!.freeDiskBytes = LOW
    net.untilActive(['r1', 'r2', 'r4'])
  })

  it('if all disks are full, the members stay and the status says so', () => {
    const net = running(4)
    leave(net, LOW)
    net.runFor(5_000)
    expect(net.main!.epoch).toBe(1)
    expect(note(net)).toContain('r1 has only 141 MiB of disk left')
  })

  // Whoever has a little more would have a little less a moment later.
  it('a member with barely more space does not take over', () => {
    const net = running(4)
    leave(net, FREE_DISK_WATERMARK_BYTES + 1)
    net.replicas.get('r1')!.freeDiskBytes = FREE_DISK_WATERMARK_BYTES - 1
    net.runFor(5_000)
    expect(net.main!.epoch).toBe(1)
  })

  it('an operator may hand over from a full member, but not to one', () => {
    const net = running(3)
    net.replicas.get('r3')!.freeDiskBytes = LOW
    net.runFor(500)
    expect(net.reconfigure(['r2', 'r1', 'r3'])).toMatchObject({ ok: true })
    const refused = net.reconfigure(['r3', 'r1', 'r2'])
    expect(refused).toMatchObject({
      ok: false,
      message: 'server r3 has only 141 MiB of disk left, so it cannot become the primary',
    })
  })

  it('a former member returns to a full group, but an empty spare without space does not join', () => {
    const net = running(4)
    leave(net, LOW)
    expect(net.reconfigure(['r1', 'r2'])).toMatchObject({ ok: true })
    expect(net.reconfigure(['r1', 'r2', 'r4'])).toMatchObject({ ok: false })
    expect(net.reconfigure(['r1', 'r2', 'r3'])).toMatchObject({ ok: true })
  })

  it.each([
    { groupMib: 1_000, returns: false },
    // The same state may take more space at one replica, which would then be removed again and again.
    { groupMib: 890, returns: false },
    { groupMib: 800, returns: false },
    { groupMib: 700, returns: true },
    { groupMib: undefined, returns: false },
  ])('a removed member with 1,000 MiB of data returns to a group with $groupMib MiB: $returns', (row) => {
    const net = running(3)
    for (const r of net.replicas.values()) r.copyBytes = 1_000 * MiB
    net.replicas.get('r3')!.freeDiskBytes = 20 * MiB
    net.untilActive(['r1', 'r2'])
    for (const id of ['r1', 'r2']) net.replicas.get(id)!.copyBytes = row.groupMib && row.groupMib * MiB
    net.runFor(5_000)
    expect(net.main!.history.some(({ detail }) => detail === 'r3 joins')).toBe(row.returns)
  })

  it('full disks are named before the first epoch', () => {
    const net = new Network({ configs: 1, replicas: 3 })
    for (const r of net.replicas.values()) r.freeDiskBytes = LOW
    net.runFor(3_000)
    expect(note(net)).toBe(
      'group main needs 3 servers with enough free space, but has 0: r1 has only 141 MiB of disk left, ' +
        'r2 has only 141 MiB of disk left, r3 has only 141 MiB of disk left',
    )
  })
})

describe('a slow disk', () => {
  it('a member with a slow disk is replaced once by a faster spare', () => {
    const net = running(4)
    net.replicas.get('r2')!.diskMs = 200
    net.untilActive(['r1', 'r3', 'r4'], 20_000)
    net.runFor(60_000)
    expect(net.main!.epoch).toBe(2)
    expect(net.main!.history.at(-1)!.detail).toBe(
      'r2 needs 200 ms for a write to its disk, the others 1.0 ms at the most: r4 takes its place',
    )
  })

  // Load on all of them slows all disks down: another member would not help.
  it('nobody is blamed if all disks are slow', () => {
    const net = running(4)
    net.replicas.get('r2')!.diskMs = 200
    for (const id of ['r1', 'r3']) net.replicas.get(id)!.diskMs = 100
    net.runFor(30_000)
    expect(net.main!.epoch).toBe(1)
    expect(net.eventsNamed('memberSuspected')).toEqual([])
  })

  it('a slow disk is reported if no spare is faster', () => {
    const net = running(4)
    net.replicas.get('r2')!.diskMs = 200
    net.replicas.get('r4')!.diskMs = 150
    net.runFor(15_000)
    expect(net.main!.epoch).toBe(1)
    expect(note(net)).toContain('r2 needs 200 ms for a write to its disk')
    expect(net.eventsNamed('memberSuspected')).toHaveLength(1)
  })

  it('a disk that is briefly slow causes no change', () => {
    const net = running(4)
    for (let i = 0; i < 10; i++) {
      net.replicas.get('r2')!.diskMs = i % 2 === 0 ? 300 : 1
      net.runFor(4_000)
    }
    expect(net.main!.epoch).toBe(1)
  })

  it('disks are not compared while a member reports no measurement', () => {
    const net = running(4)
    net.replicas.get('r2')!.diskMs = 200
    net.replicas.get('r3')!.diskMs = undefined
    net.runFor(15_000)
    expect(net.main!.epoch).toBe(1)
  })
})

describe('older data', () => {
  // It was told to reconfigure, which answered that all had lost their memory.
  it('outdated data at all members is reported without advice that cannot work', () => {
    const net = running(3)
    expect(net.reconfigure(['r2', 'r1', 'r3'])).toMatchObject({ ok: true, epoch: 2 })
    for (const r of net.replicas.values()) {
      r.crash()
      Object.assign(r, { epoch: 1, sealedFor: 1, claim: 1, checkpointId: 'e1' })
      r.restart()
    }
    net.runFor(5_000)
    expect(note(net)).toContain(
      'the data of r2, r1, r3 is out of date. It ends in epoch 1, but the group acknowledged writes in epoch 2',
    )
    expect(note(net)).not.toContain('coppice reconfigure')
  })
})
