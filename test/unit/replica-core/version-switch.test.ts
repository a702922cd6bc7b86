// When a group goes over to a newer version, while config servers are being upgraded one by one.
import { expect, test } from 'vitest'
import { VersionSwitch } from '../../../packages/replica/src/core/parts/writes/version-switch.js'
import { DueEntries } from '../../../packages/replica/src/core/services/due-entries.js'
import { startCluster } from './harness/setup.js'
import { operator } from './harness/token-user.js'

const switched = ({ c }: ReturnType<typeof startCluster>): boolean =>
  c.events.some(({ name }) => name === 'versionSwitched')

test('a group never switches to a log format that it does not need', () => {
  const s = startCluster()
  s.c.run(3_000)
  expect(switched(s)).toBe(false)
})

test('a group switches if the config leader is new enough', () => {
  const s = startCluster()
  operator(s).create('app')
  s.c.run(3_000, () => switched(s))
  expect(switched(s)).toBe(true)
})

test('a switch waits if only a config follower is new enough', () => {
  const s = startCluster({ configSpeaks: 3 })
  const admin = operator(s)
  const { configuration } = s.config
  const c2 = { id: 'c2', storeId: 'store-c2', address: 'c2:1' }
  s.config.configuration = { ...configuration, configServers: [...configuration.configServers, c2] }
  // A primary that does not know who leads asks them all, and each of them answers.
  for (let i = 0; i < 200; i++) {
    const answer = { kind: 'answer', group: 'main', nonce: '', reason: '', leader: 'c1', configuration: null }
    s.c.send('c2', 'a', answer)
    s.c.run(20)
    if (i === 0) expect(admin.create('app')).toMatchObject({ result: { ok: false } })
  }
  expect(switched(s)).toBe(false)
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
  const log = { admitsFrom: 0, admitNow: () => undefined, switchTo: () => switchedAt.push(applier.work) }
  Object.assign(new VersionSwitch(services as never, log), { configKnows: true }).tick()
  for (let slices = 1; slices < 4; slices++) {
    expect([applier.work, switchedAt]).toEqual([slices, []])
    due.nextSlice()
    due.advanceWithTasks()
  }
  expect([switchedAt, due.hasTasks]).toEqual([[4], false])
})
