// A group uses the newest format that all its members offer, and a new primary logs that switch before anything else (R13).
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { VersionSwitch } from '../../../../../packages/replica/src/core/parts/writes/version-switch.ts'
import { DueEntries } from '../../../../../packages/replica/src/core/services/due-entries.ts'
import { TestClerk } from '../../../support/clerk.ts'
import { Cluster } from '../../../support/cluster.ts'
import { Controller } from '../../../support/controller.ts'
import { CounterMachine } from '../../../support/counter-machine.ts'
import { addAll, change, startCluster, type Setup } from '../../../support/setup.ts'

const switches = (c: Cluster) => c.events.filter(({ name }) => name === 'versionSwitched').map(({ fields }) => fields)

/** Counter 9 stands for an operation of the newest format. */
class Store extends CounterMachine {
  readonly versions = ['vkv/3', 'vkv/13', 'vkv/14']
  override digest = 'vkv/3'
  use(version: string): void {
    this.digest = version
  }
  needsNewer(buffer: Uint8Array, start: number): boolean {
    return buffer[start] === 9 && this.digest !== 'vkv/14'
  }
  override validateOperation(buffer: Uint8Array, start: number): string | undefined {
    return this.needsNewer(buffer, start) ? 'not yet' : undefined
  }
}

const startStore = (held: string[]): Setup => startCluster({ makeMachine: () => new Store(), digest: 'vkv/3', held })

function refusalOfNewest({ c, clerk }: Setup) {
  clerk.add([9])
  c.run(20)
  return clerk.replies.at(-1)
}

test.each([
  [[], 'vkv/14 log/4'],
  [['a', 'b', 'c'], 'vkv/13 log/4'],
  [['c'], 'vkv/13 log/4'],
])('with a hold at %j, the first entry of a key-value group switches it to %s', (held, version) => {
  const { c } = startCluster({ makeMachine: () => new KvMachine(nodeBytes) as never, digest: 'vkv/3', held })
  c.run(3_000)
  expect(switches(c)).toMatchObject([{ version, index: 1 }])
})

test.each([
  ['arrive late', 2_500, 0],
  ['are lost at first', 0, 300],
])('writes wait for the switch, and are not refused, if the versions of a member %s', (_, delayMs, lostMs) => {
  const c = new Cluster(['a', 'b', 'c'])
  const clerk = new TestClerk(c, 1, 'a')
  const config = new Controller(c)
  c.onClient = (server, _connection, message) => clerk.on(server, message)
  c.run(300)
  const [send, lostUntil] = [c.send.bind(c), c.now + lostMs]
  c.send = (from, to, m) => {
    if (m.kind !== 'versions' || from !== 'c') send(from, to, m)
    else if (c.now >= lostUntil) c.after(delayMs, () => send(from, to, m))
  }
  change({ c, config, clerk }, ['a', 'b', 'c'])
  clerk.add([1])
  expect(c.run(delayMs + lostMs + 100, () => clerk.open === 0)).toBe(true)
  expect(switches(c)).toMatchObject([{ version: 'counter-1 log/4', index: 1 }])
  expect(clerk.replies.map(({ kind }) => kind)).toEqual(['registered', 'replies'])
})

test.each([
  ['the primary', ['a'], /vkv\/14, which 0.11.0 cannot read, and the cluster is held.*without --hold-version/],
  ['other members', ['b', 'c'], /vkv\/14, which 0.11.0 cannot read. Upgrade [bc], [bc] to 0.12.0.*--hold-version/],
])('an operation that the hold of %s rules out fails at once, and names the remedy', (_, held, remedy) => {
  const s = startStore(held)
  addAll(s, [1])
  expect(refusalOfNewest(s)).toMatchObject({ reason: 'invalid', message: expect.stringMatching(remedy) })
})

test('the primary logs for which members the switch waits', () => {
  const { c } = startStore(['c'])
  c.run(3_000)
  expect(c.events.filter(({ name }) => name === 'versionWaits')).toMatchObject([{ fields: { lacking: ['c'] } }])
})

test('the group switches before its first write when the last member has given up its hold', () => {
  const s = startStore(['c'])
  s.c.crash('c')
  s.c.held.clear()
  s.c.start('c')
  change(s, ['a', 'b', 'c'])
  expect(refusalOfNewest(s)).toMatchObject({ kind: 'replies' })
})

test('a switch waits for a long entry, which keeps its pauses', () => {
  const applier = { work: 0, pauseAt: Infinity }
  const due = new DueEntries(applier as never, 1)
  due.add(
    (function* () {
      while (++applier.work < 4) yield
    })(),
  )
  const role = { leading: true, running: true, members: ['a'], meta: { epoch: 1 } }
  const services = { due, role, options: { id: 'a' }, step: { now: 0 }, versions: { next: 'b', newestOf: () => 'b' } }
  const switchedAt: number[] = []
  const log = { awaitsVersions: false, onVersionsKnown: () => undefined, switchTo: () => switchedAt.push(applier.work) }
  new VersionSwitch(services as never, log).tick()
  for (let slices = 1; slices < 4; slices++) {
    expect([applier.work, switchedAt]).toEqual([slices, []])
    due.nextSlice()
    due.advanceWithTasks()
  }
  expect([switchedAt, due.hasTasks]).toEqual([[4], false])
})
