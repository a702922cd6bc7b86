// The members of a group follow the size of the cluster (PROTOCOL P9).
import { expect, test } from 'vitest'
import { Network } from '../../support/network.ts'

const THREE = ['r1', 'r2', 'r3']
const FIVE = [...THREE, 'r4', 'r5']

function running(configs: number, replicas: number): Network {
  const net = new Network({ configs, replicas })
  net.untilActive(THREE)
  return net
}

test('a group grows only when it can have all members of the next size', () => {
  const net = running(5, 4)
  expect(net.setSize(5)).toMatchObject({ ok: true })
  net.runFor(3_000)
  expect(net.main).toMatchObject({ size: 5, wanted: 3, members: THREE })
  net.addReplica('r5')
  net.untilActive(FIVE)
  expect(net.main!.wanted).toBe(5)
})

test('a group gets no more members than there are voters', () => {
  const net = running(3, 5)
  net.setSize(5)
  net.runFor(3_000)
  expect(net.main).toMatchObject({ wanted: 3, members: THREE })
})

test('a group shrinks once the surplus votes are gone, and those servers may vote again', () => {
  const net = running(5, 5)
  net.setSize(5)
  net.untilActive(FIVE)
  net.setSize(3)
  net.runFor(3_000)
  expect(net.main!.members).toEqual(FIVE)
  for (const id of ['c5', 'c4']) expect(net.withdrawVote(id)).toMatchObject({ ok: true })
  net.untilActive(THREE)
  expect(net.main).toMatchObject({ wanted: 3, formerConfigServers: [] })
  expect(net.change({ add: { id: 'c4', address: 'c4:1' }, remove: null })).toMatchObject({ ok: true })
})

test('a group keeps the members that an operator has chosen, until it is told to follow again', () => {
  const net = running(3, 5)
  net.setSize(3)
  expect(net.reconfigure(FIVE)).toMatchObject({ ok: true })
  net.runFor(3_000)
  expect(net.main).toMatchObject({ size: 3, members: FIVE })
  expect(net.main).not.toHaveProperty('followsSize')
  net.setSize(3)
  net.untilActive(THREE)
})
