// A whole group does not move back to a host that keeps failing (PROTOCOL 2.8, S5).
import { expect, test } from 'vitest'
import { Network } from '../../support/network.ts'

const VOTING = ['r1', 'r2', 'r3']
const WITH_SPARE = ['r1', 'r2', 'r4']
const FAULTS = {
  hangs(net: Network): void {
    net.isolate('r3')
    net.runFor(6_000)
    net.heal()
  },
  crashes(net: Network): void {
    net.crash('r3')
    net.seemsGone('r3')
    net.runFor(1_000)
    net.restart('r3')
  },
}

function sizedNetwork(replicas: number): Network {
  const net = new Network({ configs: 3, replicas })
  for (const n of [1, 2, 3]) net.replicas.get(`r${n}`)!.address = `c${n}:11`
  net.untilActive(VOTING)
  net.setSize(3)
  return net
}

function afterTwoFailures(fail: (net: Network) => void, replicas = 4): Network {
  const net = sizedNetwork(replicas)
  fail(net)
  expect(net.main!.members).toEqual(WITH_SPARE)
  net.untilActive(VOTING)
  net.runFor(40_000)
  fail(net)
  return net
}

function expectSpareToStay(net: Network, ms: number): void {
  net.runFor(ms)
  expect(net.main!.members).toEqual(WITH_SPARE)
}

test.each(Object.entries(FAULTS))('a host that %s returns at once, after a minute, and then after two', (_, fail) => {
  const net = afterTwoFailures(fail)
  expectSpareToStay(net, 55_000)
  net.untilActive(VOTING)
  fail(net)
  expectSpareToStay(net, 115_000)
  net.untilActive(VOTING)
})

test.each(Object.entries(FAULTS))('a host that %s while it waits starts its period again', (_, fail) => {
  const net = afterTwoFailures(fail)
  expectSpareToStay(net, 40_000)
  fail(net)
  expectSpareToStay(net, 55_000)
  net.untilActive(VOTING)
})

test('a hang that is shorter than the failure timeout starts the period again too', () => {
  const net = afterTwoFailures(FAULTS.hangs)
  expectSpareToStay(net, 40_000)
  net.isolate('r3')
  net.runFor(700)
  net.heal()
  expectSpareToStay(net, 55_000)
  net.untilActive(VOTING)
})

test('a host that keeps failing still takes a vacant place', () => {
  const net = afterTwoFailures(FAULTS.hangs)
  expectSpareToStay(net, 5_000)
  net.crash('r4')
  net.untilActive(VOTING)
})

test('a vacant place goes to a healthy spare rather than to a host that keeps failing', () => {
  const net = afterTwoFailures(FAULTS.hangs, 5)
  expectSpareToStay(net, 5_000)
  net.crash('r4')
  net.runFor(10_000)
  expect(net.main!.members).toEqual(['r1', 'r2', 'r5'])
})

test('a replica that restarts before a spare has joined gets its place back only once', () => {
  const net = sizedNetwork(4)
  for (const members of [VOTING, WITH_SPARE]) {
    net.crash('r3')
    net.seemsGone('r3')
    net.runFor(50)
    net.restart('r3')
    net.runFor(10_000)
    expect(net.main!.members).toEqual(members)
  }
})

test('the time for which a host is down does not count towards its period', () => {
  const net = afterTwoFailures(FAULTS.crashes)
  net.crash('r3')
  net.runFor(90_000)
  net.restart('r3')
  expectSpareToStay(net, 55_000)
  net.untilActive(VOTING)
})

test('setting the size ends the wait', () => {
  const net = afterTwoFailures(FAULTS.hangs)
  expectSpareToStay(net, 5_000)
  net.setSize(3)
  net.untilActive(VOTING)
})
