// The layout of a dev cluster, and how its processes are identified.
import { spawn } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { COMMAND_FILE } from '../../../packages/cli/src/base/command-file.ts'
import { Child } from '../../../packages/server/src/process/child.ts'
import { readClusterFile, writeClusterFile } from '../../../packages/server/src/host/cluster-file.ts'
import { layoutConflict, newLayout, refuseTakenPorts } from '../../../packages/cli/src/dev/layout.ts'
import { cpuMsOf, isPaused, isRunning, startTimeOf } from '../../../packages/server/src/process/processes.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { restartByDev } from '../../../packages/cli/src/restart/restart-methods.ts'

const OPTIONS = { configServers: 3, replicas: 3, spares: 1, port: 7100, group: 'main' }

test('the ports of a new layout follow the given one', async () => {
  const { configServers, replicas, wanted } = await newLayout(OPTIONS)
  expect(configServers.map(({ id, address }) => `${id} ${address}`)).toEqual([
    'c1 127.0.0.1:7101',
    'c2 127.0.0.1:7102',
    'c3 127.0.0.1:7103',
  ])
  expect(replicas.map(({ id, address }) => `${id} ${address}`).at(-1)).toBe('r4 127.0.0.1:7114')
  expect(wanted).toBe(3)
})

test('the free ports of a new layout are distinct', async () => {
  const { configServers, replicas } = await newLayout({ ...OPTIONS, port: 0 })
  const addresses = [...configServers, ...replicas].map(({ address }) => address)
  expect(new Set(addresses).size).toBe(7)
})

test('zones are assigned in turn, and a second start keeps them', async () => {
  const zones = ['east', 'west']
  const layout = await newLayout({ ...OPTIONS, port: 0, zones })
  const turn = layout.replicas.map((_, i) => zones[i % 2])
  expect(layout.replicas.map(({ zone }) => zone)).toEqual(turn)
  expect(layout.configServers.every(({ zone }) => zone === undefined)).toBe(true)
  expect(layoutConflict(layout, { zones })).toBeUndefined()
  expect(layoutConflict(layout, {})).toBeUndefined()
  expect(layoutConflict(layout, { zones: ['east'] })).toBe('its replica r2 has zone west')
})

test('two config servers are refused', async () => {
  await expect(newLayout({ ...OPTIONS, configServers: 2 })).rejects.toThrow('1, 3 or 5')
})

test('a port that is too high is refused', async () => {
  await expect(newLayout({ ...OPTIONS, port: 65_530 })).rejects.toThrow('--port')
})

test('a port that another process uses is named', async () => {
  const layout = await newLayout({ ...OPTIONS, port: 0 })
  await refuseTakenPorts(layout)
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const [first, ...others] = layout.configServers
  const taken = { ...layout, configServers: [{ ...first!, address: `127.0.0.1:${port}` }, ...others] }
  await expect(refuseTakenPorts(taken)).rejects.toThrow(`port ${port} of 127.0.0.1 is taken`)
  server.close()
})

test('a conflicting layout is refused with the layout of the cluster', async () => {
  const layout = await newLayout(OPTIONS)
  expect(layoutConflict(layout, {})).toBeUndefined()
  expect(layoutConflict(layout, { replicas: 3, spares: 1, configServers: 3 })).toBeUndefined()
  expect(layoutConflict(layout, { replicas: 5 })).toContain('3 replicas')
  expect(layoutConflict(layout, { spares: 0 })).toContain('1 spares')
  expect(layoutConflict(layout, { port: 7100 })).toBeUndefined()
  expect(layoutConflict(layout, { port: 7200 })).toContain('port 7101')
})

test('the cluster file round-trips, and a corrupt one is named', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-cluster-'))
  expect(readClusterFile(dir)).toBeUndefined()
  const layout = await newLayout(OPTIONS)
  writeClusterFile(dir, layout)
  expect(readClusterFile(dir)).toEqual(layout)
  writeFileSync(join(dir, 'cluster.json'), '{"format":1}')
  expect(() => readClusterFile(dir)).toThrow(/cluster\.json is damaged/)
})

test('a process with the same pid and another start time is a different process', async () => {
  const child = spawn(process.execPath, ['-e', 'process.stdin.resume()'], { stdio: ['pipe', 'ignore', 'ignore'] })
  const pid = child.pid!
  const startTime = startTimeOf(pid)!
  expect(isRunning({ pid, startTime })).toBe(true)
  expect(isRunning({ pid, startTime: `${startTime}0` })).toBe(false)
  expect(isPaused(pid)).toBe(false)
  if (process.platform === 'linux') expect(cpuMsOf(pid)).toBeGreaterThanOrEqual(0)
  const ended = new Promise((resolve) => child.once('close', resolve))
  child.kill('SIGKILL')
  await ended
  expect(isRunning({ pid, startTime })).toBe(false)
})

test('a restart through dev checks that the address in the environment belongs to its directory', async () => {
  const data = mkdtempSync(join(tmpdir(), 'coppice-restart-'))
  const restart = (url: string) => restartByDev({ ...settingsOf({}, { COPPICE_URL: url }, data), data })
  expect(() => restart('coppice://127.0.0.1:7101')).toThrow(`there is no "coppice dev" cluster in ${data}`)
  const layout = await newLayout(OPTIONS)
  writeClusterFile(data, layout)
  // It is that cluster, whose processes do not run.
  expect(() => restart('coppice://127.0.0.1:7102')).toThrow('"coppice dev" is not running')
  expect(() => restart('coppice://localhost:7101')).toThrow('"coppice dev" is not running')
  expect(() => restart('coppice://127.0.0.1:7201')).toThrow(
    `the cluster at 127.0.0.1:7201 is not the "coppice dev" cluster in ${data}`,
  )
})

test('a child that cannot start is reported with its reason', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-child-'))
  const reported: string[] = []
  const child = new Child({
    commandFile: COMMAND_FILE,
    id: 'r1',
    supervisor: { by: 'dev' },
    args: ['server', 'replica', '--id', 'r1', '--listen', 'nowhere', '--data', dir, '--config', 'c1=nowhere'],
    logFile: join(dir, 'r1.log'),
    restartMs: 60_000,
    onChange: (what, detail) => reported.push(`${what} ${detail}`),
  })
  const reason = await child.start().catch((error: Error) => error.message)
  await child.stop()
  expect(reason).toContain('nowhere')
  expect(reported).toEqual(['started ', `died exit code 2: ${reason}`])
})
