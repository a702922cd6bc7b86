// What is new on the wire is left out where the other end does not know it.
import { asKnownBy, commonVersion, unknown, without, type Message, type News } from '@coppice/protocol'
import { expect, it } from 'vitest'

const NEWS: Readonly<Record<number, News>> = {
  4: {
    announced: without('members.zone', 'epoch.more'),
    relinquished: unknown,
    fetchRefused: (message) => (message.reason === 'onItsWay' ? { ...message, reason: 'notServing' } : message),
  },
}
const members = [
  { id: 'r1', storeId: 's1', address: 'a:1' },
  { id: 'r2', storeId: 's2', address: 'a:2', zone: 'east' },
]

it('a new field is omitted from each list element, without changing the original message', () => {
  const message: Message = { kind: 'announced', epoch: 3, members }
  const withoutZones = members.map(({ id, storeId, address }) => ({ id, storeId, address }))
  expect(asKnownBy(message, 3, NEWS)).toEqual({ kind: 'announced', epoch: 3, members: withoutZones })
  expect(message.members[1]!.zone).toBe('east')
})

it('a message without new fields is passed on as the same object', () => {
  const plain: Message = { kind: 'announced', epoch: 3, members: members.slice(0, 1) }
  expect(asKnownBy(plain, 3, NEWS)).toBe(plain)
  const full: Message = { kind: 'announced', epoch: 3, members }
  expect(asKnownBy(full, 4, NEWS)).toBe(full)
  const other: Message = { kind: 'ping', epoch: 1, round: 2 }
  expect(asKnownBy(other, 3, NEWS)).toBe(other)
})

it('an older peer gets no new kind of message, and an older value for a new one', () => {
  const relinquished: Message = { kind: 'relinquished', group: 'main', epoch: 2 }
  expect(asKnownBy(relinquished, 3, NEWS)).toBeUndefined()
  expect(asKnownBy(relinquished, 4, NEWS)).toBe(relinquished)
  const refused: Message = { kind: 'fetchRefused', group: 'main', token: 1, reason: 'onItsWay' }
  expect(asKnownBy(refused, 3, NEWS)).toEqual({ ...refused, reason: 'notServing' })
})

it('a link uses the lower version, which is 3 if the peer names none', () => {
  expect(commonVersion(4, 5)).toBe(4)
  expect(commonVersion(5, 4)).toBe(4)
  expect(commonVersion(4, undefined)).toBe(3)
})

it('a report to 0.11.0 gets the field that it requires, and one from 0.11.0 passes as it is', () => {
  const report = { kind: 'report', timing: { lateMs: 1 } } as Message
  const older = asKnownBy(report, 16)!
  expect(older).toEqual({ kind: 'report', timing: { lateMs: 1, meanLateMs: 0 } })
  expect(asKnownBy(older, 16)).toBe(older)
  expect(asKnownBy(report, 17)).toBe(report)
})
