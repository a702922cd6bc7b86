// What a machine decides for its cluster, and what it tells its servers.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_PARAMS, type ConfigState } from '@coppice/protocol'
import { needsConfigServer } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import { nextStep } from '../../../packages/server/src/core/growth.ts'
import { readMachine, writeMachine, type Machine } from '../../../packages/server/src/host/machine-file.ts'
import { movedTo } from '../../../packages/cli/src/host/new-machine.ts'
import { placeOption } from '../../../packages/cli/src/host/place.ts'
import {
  configServerArguments,
  configServerOptions,
  replicaArguments,
} from '../../../packages/server/src/host/server-arguments.ts'

const machine = (n: number, changes: Partial<Machine> = {}): Machine => ({
  format: 1,
  configServer: { id: `c${n}`, address: `10.0.0.${n}:7101` },
  replica: { id: `r${n}`, address: `10.0.0.${n}:7111` },
  configServers: [{ id: 'c1', address: '10.0.0.1:7101' }],
  settled: false,
  ...changes,
})

const state = (configServers: string[], members: string[], replicas: string[], changes = {}): ConfigState => ({
  clusterId: 'x',
  group: 'main',
  version: 1,
  epoch: 1,
  members,
  start: 1,
  checkpointId: 'x',
  reservedEpoch: 1,
  wanted: members.length,
  servers: replicas.map((id) => ({ id, storeId: id, address: `${id}:1` })),
  configServers: configServers.map((id) => ({ id, storeId: id, address: `${id}:1` })),
  formerConfigServers: [],
  params: DEFAULT_PARAMS,
  adminResults: [],
  history: [],
  ...changes,
})

test('two hosts wait for a third', () => {
  const two = state(['c1'], ['r1'], ['r1', 'r2'])
  expect(needsConfigServer('c2', two)).toBe(false)
  expect(nextStep(machine(2), two, ['r1', 'r2'])).toBeUndefined()
})

test('a third host adds the config servers and then the members', () => {
  const three = state(['c1'], ['r1'], ['r1', 'r2', 'r3'])
  expect(nextStep(machine(2), three, ['r1', 'r2', 'r3'])).toMatchObject({ do: 'addConfigServer' })
  const voting = state(['c1', 'c2'], ['r1'], ['r1', 'r2', 'r3'])
  expect(nextStep(machine(2), voting, ['r3', 'r2', 'r1'])).toMatchObject({ do: 'addMembers', to: ['r1', 'r2', 'r3'] })
  expect(nextStep(machine(2), voting, ['r1', 'r2'])).toBeUndefined()
})

test('hosts with the same view use one request id, and a new one after a failure', () => {
  const three = state(['c1'], ['r1'], ['r1', 'r2', 'r3'])
  const first = nextStep(machine(2), three, [])!
  expect(nextStep(machine(3), three, [])).toEqual(first)
  const adminResults = [{ requestId: first.adminId, ok: false, message: 'c2 does not answer', epoch: 1 }]
  expect(nextStep(machine(3), { ...three, adminResults }, [])!.adminId).not.toBe(first.adminId)
})

test('later hosts stand by once there are three config servers and three members', () => {
  const whole = state(['c1', 'c2', 'c3'], ['r1', 'r2', 'r3'], ['r1', 'r2', 'r3', 'r4'])
  expect(needsConfigServer('c3', whole)).toBe(true)
  expect(needsConfigServer('c4', whole)).toBe(false)
  expect(nextStep(machine(4), whole, ['r1', 'r2', 'r3', 'r4'])).toBeUndefined()
})

test('an idle config server replaces a removed one, and the removed one does not return', () => {
  const left = state(['c1', 'c3'], ['r1', 'r2', 'r3'], ['r1', 'r2', 'r3', 'r4'], { formerConfigServers: ['c2'] })
  expect(needsConfigServer('c2', left)).toBe(false)
  expect(nextStep(machine(4, { settled: true }), left, [])).toMatchObject({ do: 'addConfigServer' })
})

test('a group that an operator has shrunk stays small', () => {
  const smaller = state(['c1', 'c2', 'c3'], ['r1'], ['r1', 'r2', 'r3'])
  expect(nextStep(machine(2, { settled: true }), smaller, ['r1', 'r2', 'r3'])).toBeUndefined()
})

test('the next request id is new when the oldest failure has been forgotten', () => {
  const alone = state(['c1'], ['r1'], ['r1', 'r2', 'r3'])
  const failed = (n: number) => ({ requestId: `grow-members-${alone.epoch}-${n}`, ok: false, message: '', epoch: 1 })
  const step = nextStep(machine(1), { ...alone, adminResults: [failed(1), failed(2)] }, ['r1', 'r2', 'r3'])
  expect(step).toMatchObject({ do: 'addMembers', adminId: failed(3).requestId })
})

test('hosts add voters up to the size, but not to an even number, and leave the members to the config leader', () => {
  const three = ['r1', 'r2', 'r3']
  const sized = (size: number, ...more: string[]) => state(['c1', 'c2', 'c3'], three, [...three, ...more], { size })
  expect(needsConfigServer('c4', sized(5, 'r4'))).toBe(false)
  expect(needsConfigServer('c4', sized(5, 'r4', 'r5'))).toBe(true)
  expect(needsConfigServer('c4', sized(7, 'r4', 'r5'))).toBe(true)
  expect(needsConfigServer('c4', sized(3, 'r4', 'r5'))).toBe(false)
  expect(nextStep(machine(2), state(['c1'], ['r1'], three, { size: 1 }), three)).toBeUndefined()
  expect(nextStep(machine(2), state(['c1', 'c2'], ['r1'], three, { size: 3 }), three)).toBeUndefined()
})

test('a cluster that grows again after it has shrunk uses a new request id', () => {
  const shrunk = state(['c1'], ['r1'], ['r1', 'r2', 'r3'], { size: 3 })
  const { adminId } = nextStep(machine(2), shrunk, [])!
  const adminResults = [{ requestId: adminId, ok: true, message: '', epoch: 1 }]
  expect(nextStep(machine(2), { ...shrunk, adminResults }, [])!.adminId).not.toBe(adminId)
})

test('the first host forms a cluster, and the others join it', () => {
  const settings = {
    dataDir: '/data',
    logLevel: 'info',
    configOptions: { holdVersion: '0.11.0' },
    configFlags: ['--log-level', 'info'],
    replicaFlags: ['--zone', 'east'],
  } as const
  const peers = [{ id: 'c1', address: '10.0.0.1:7101' }]
  const own = (n: number) => ({
    id: `c${n}`,
    listen: `10.0.0.${n}:7101`,
    advertise: `10.0.0.${n}:7101`,
    dataDir: `/data/c${n}`,
    holdVersion: '0.11.0',
  })
  expect(configServerOptions(machine(1), settings)).toEqual({ ...own(1), peers, wanted: 1 })
  expect(configServerOptions(machine(2), settings)).toEqual({ ...own(2), join: peers })
  expect(configServerArguments(machine(1), settings).join(' ')).toBe(
    'server configsvc --id c1 --listen 10.0.0.1:7101 --advertise 10.0.0.1:7101 --data /data/c1 --log-level info --peers c1=10.0.0.1:7101 --wanted 1',
  )
  expect(configServerArguments(machine(2), settings).join(' ')).toContain('--join c1=10.0.0.1:7101')
  expect(replicaArguments(machine(2), settings).join(' ')).toBe(
    'server replica --id r2 --listen 10.0.0.2:7111 --advertise 10.0.0.2:7111 --data /data/r2 --zone east --config c1=10.0.0.1:7101',
  )
})

test('one host uses two ports', () => {
  expect(placeOption('10.0.0.1')).toEqual({ configServer: '10.0.0.1:7101', replica: '10.0.0.1:7111' })
  expect(placeOption('db.example:7200')).toEqual({ configServer: 'db.example:7200', replica: 'db.example:7210' })
  expect(placeOption('fd00::1')).toEqual({ configServer: '[fd00::1]:7101', replica: '[fd00::1]:7111' })
  expect(() => placeOption('0.0.0.0')).toThrow('at which other hosts reach this one')
  expect(() => placeOption('10.0.0.1/8')).toThrow('neither HOST nor HOST:PORT')
})

test('a host that moves to another address keeps its names', () => {
  const moved = movedTo(placeOption('10.9.9.9'), machine(1, { settled: true }))
  expect(moved).toEqual({
    ...machine(1, { settled: true }),
    configServer: { id: 'c1', address: '10.9.9.9:7101' },
    replica: { id: 'r1', address: '10.9.9.9:7111' },
    configServers: [{ id: 'c1', address: '10.9.9.9:7101' }],
  })
})

test('machine.json keeps its settings, and a corrupt one is named', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-'))
  expect(readMachine(dir)).toBeUndefined()
  writeMachine(dir, machine(2))
  expect(readMachine(dir)).toEqual(machine(2))
  writeFileSync(join(dir, 'machine.json'), '{"format":2}')
  expect(() => readMachine(dir)).toThrow('machine.json is damaged')
})
