// A group returns to the members that an operator has named (PROTOCOL P9), and keeps its standbys (2.9).
import { configurationOf } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Network } from '../../support/network.ts'

const NEAR = ['r1', 'r2']

function running(replicas = 3): Network {
  const net = new Network({ replicas })
  net.untilActive(['r1', 'r2', 'r3'])
  return net
}

function failAndReturn(net: Network): void {
  net.crash('r2')
  net.untilActive(['r1', 'r3'])
  net.restart('r2')
  net.untilActive(NEAR)
}

function restartConfigServers(net: Network): void {
  for (const id of net.configs.keys()) net.crash(id)
  for (const id of net.configs.keys()) net.restart(id)
}

test('a group returns to the named members, also after all config servers have restarted', () => {
  const net = running()
  net.reconfigure(NEAR)
  restartConfigServers(net)
  failAndReturn(net)
  expect(net.main!.preferred).toEqual(NEAR)
})

test('a group returns to the members that were named under an earlier release', () => {
  const net = running()
  net.reconfigure(NEAR)
  net.runFor(1_000)
  for (const { disk } of net.configs.values()) delete disk.accepted.get('main')!.value.preferred
  restartConfigServers(net)
  failAndReturn(net)
  expect(net.main!.preferred).toEqual(NEAR)
})

test('a group whose members nobody has named keeps the spare that has stepped in', () => {
  const net = running(4)
  net.crash('r3')
  net.untilActive([...NEAR, 'r4'])
  net.restart('r3')
  net.runFor(5_000)
  expect(net.main!.members).toEqual([...NEAR, 'r4'])
})

test('a standby is taken before a spare, and is a standby again afterwards', () => {
  const net = running(5)
  expect(net.setStandbys(['r1', 'r2', 'r3'], ['r5'])).toMatchObject({ ok: true })
  net.crash('r3')
  net.untilActive([...NEAR, 'r5'])
  expect(configurationOf(net.main!)).not.toHaveProperty('standbys')
  net.restart('r3')
  net.untilActive([...NEAR, 'r3'])
  expect(configurationOf(net.main!).standbys).toEqual(['r5'])
})

test('standbys stay through a change of the members that does not name them, and end with a size', () => {
  const net = running(4)
  net.setStandbys(NEAR, ['r3', 'r4'])
  net.reconfigure([...NEAR, 'r4'])
  expect(net.main!.standbys).toEqual(['r3'])
  net.setSize(3)
  expect(Object.keys(net.main!).filter((field) => ['preferred', 'standbys'].includes(field))).toEqual([])
})

test.each([
  [['r2'], 'r2 is named twice'],
  [['r9'], 'unknown server r9'],
])('the standbys %s are refused', (standbys, reason) => {
  expect(running().setStandbys(NEAR, standbys)).toMatchObject({ ok: false, message: expect.stringContaining(reason) })
})

test('a new leader stores the named members while the former leader is down', () => {
  const net = running(4)
  net.crash(net.leader!.id)
  net.runFor(10_000)
  expect(net.reconfigure([...NEAR, 'r4'])).toMatchObject({ ok: true })
  expect(net.main!.preferred).toEqual([...NEAR, 'r4'])
})
