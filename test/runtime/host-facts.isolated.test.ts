// Facts about a host that programs must not derive from prose, the time zone or a guess at file names.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { isRegisterFile } from '@coppice/configsvc/server'
import { isReplicaFile } from '@coppice/replica/server'
import { fenceKindOf, fenceOf, setFence } from '@coppice/runtime/server'
import { afterAll, expect, test, vi } from 'vitest'
import { readyRoutes } from '../../packages/monitoring/src/routes/health.ts'
import { SegmentFiles } from '../../packages/replica/src/shell/log/segment-files.ts'
import { SYSTEM_PORTS } from '../../packages/replica/src/shell/store/store-ports.ts'
import { StoreSpace } from '../../packages/replica/src/shell/store/store-space.ts'
import { FreeSpace } from '../../packages/replica/src/shell/monitor/free-space.ts'
import { DiskProbe } from '../../packages/replica/src/shell/monitor/disk-probe.ts'
import { startTimeFromPs } from '../../packages/server/src/process/processes.ts'
import { unpackReleased } from '../released/archive.mjs'

vi.mock('../../packages/monitoring/src/routes/liveness.ts', async (original) => ({
  ...(await original<object>()),
  livenessOf: async () => ({
    configServers: { up: ['c2', 'c3'], down: ['c1'] },
    groups: {
      main: {
        members: ['r1', 'r2'],
        wanted: 2,
        up: ['r1', 'r2', 'r3', 'r4'],
        down: [],
        namedStandbys: ['r3'],
        nonVoting: ['r4'],
        missingHistory: [{ id: 'r2', bytes: 1 }],
      },
    },
  }),
}))

const dir = mkdtempSync(join(tmpdir(), 'coppice-host-facts-'))
afterAll(() => rmSync(dir, { recursive: true }))

test('a fence keeps its kind whatever its message says', () => {
  setFence(dir, 'any reason', 'restore')
  expect([fenceKindOf(dir), fenceOf(dir)]).toEqual(['restore', `${dir} is fenced: any reason`])
  setFence(dir, 'a recovery was interrupted.')
  expect(fenceKindOf(dir)).toBe('replaced')
})

test.each([
  ['recovery', 'a recovery was interrupted. Run "coppice recover" again to complete it'],
  ['restore', 'a restore was interrupted. Run "coppice init --restore" again'],
  ['replaced', 'cluster a was replaced by cluster b'],
])('the %s fence of 0.4.0 is recognized', (kind, message) => {
  writeFileSync(join(dir, 'FENCED'), `${message}\n`)
  expect(fenceKindOf(dir)).toBe(kind)
})

test("the stores claim all of a host's files, except locks, certificates and logs", () => {
  unpackReleased('data', dir, '0.4.0')
  const rest = (id: string, isOwn: (name: string) => boolean) =>
    readdirSync(join(dir, 'host', id)).filter((name) => !isOwn(name))
  expect(rest('r1', isReplicaFile)).toEqual(['LOCK', 'audit.log', 'tls', 'token-uses.json'])
  expect(rest('c1', isRegisterFile)).toEqual(['LOCK', 'tls', 'token-uses.json'])
})

test('the start time of a process is the same in every time zone', () => {
  const times = ['AAA-9', 'BBB5'].map((zone) => (vi.stubEnv('TZ', zone), startTimeFromPs(process.pid)))
  vi.unstubAllEnvs()
  expect(times).toEqual([expect.stringMatching(/\d\d:\d\d/), times[0]])
})

/** Node.js has no name for this error. */
const QUOTA_ERROR = Object.assign(new Error('quota'), { code: 'UNKNOWN', errno: -constants.errno.EDQUOT })

test('a quota is detected before the store meets it, and so is its end', async () => {
  const [probe, space] = [new DiskProbe(dir, 1), new FreeSpace(dir)]
  const file = await open(join(dir, 'any'), 'w')
  const quota = vi.spyOn(Object.getPrototypeOf(file), 'write').mockRejectedValue(QUOTA_ERROR)
  probe.start()
  await expect.poll(() => space.refusal).toBe('has reached its disk quota')
  quota.mockRestore()
  await expect.poll(() => space.refusal).toBeUndefined()
  await Promise.all([probe.stop(), file.close()])
})

test('a disk counts as full for as long as a quota refuses the next log segment', async () => {
  const files = new SegmentFiles(SYSTEM_PORTS, mkdtempSync(join(dir, 'log-')), 'store', new StoreSpace())
  files.space.serve({ ballast: undefined, warn: () => undefined })
  const space = new FreeSpace(dir)
  const file = SYSTEM_PORTS.fs.openSync(join(dir, 'any'), 'create')
  file.closeSync()
  const quota = vi.spyOn(Object.getPrototypeOf(file), 'write').mockRejectedValue(QUOTA_ERROR)
  const prepared = files.prepare(1)
  await expect.poll(() => space.refusal).toBe('has reached its disk quota')
  quota.mockRestore()
  ;(await prepared).close()
  expect(space.refusal).toBeUndefined()
})

test.each([
  ['is down', 'c1', 503],
  ['is up', 'c2', 200],
  ['is idle', 'c4', 200],
])('the readiness of a host follows its config server that %s', async (_, configServer, status) => {
  const server = {
    id: 'r1',
    role: 'replica',
    group: 'main',
    links: () => [],
    supervisor: { by: 'run', configServer },
  } as never
  const response = { writeHead: vi.fn().mockReturnThis(), end: vi.fn() }
  await readyRoutes(server, () => [server])
    .get('/readyz')!
    .answer({ response, url: new URL('http://host/readyz?all') } as never)
  expect(response.writeHead.mock.calls[0]![0]).toBe(status)
})

test.each([
  ['has yet to learn that it is one', {}, 503],
  ['is fetching its copy', { standbyLagMs: 20, standbyProblem: 'the standby is 0 s behind' }, 503],
  ['has a current copy', { standbyLagMs: 20 }, 200],
])('the readiness of a standby that %s', async (_, replica, status) => {
  for (const id of ['r3', 'r4']) {
    const server = { id, role: 'replica', links: () => [], group: 'main', figures: () => ({ replica }) } as never
    const response = { writeHead: vi.fn().mockReturnThis(), end: vi.fn() }
    await readyRoutes(server, () => [server])
      .get('/readyz')!
      .answer({ response, url: new URL('http://host/readyz?all') } as never)
    expect(response.writeHead.mock.calls[0]![0]).toBe(status)
  }
})

test('a host is not ready for the next restart while it copies the history', async () => {
  const server = { id: 'r2', role: 'replica', group: 'main', links: () => [] } as never
  const response = { writeHead: vi.fn().mockReturnThis(), end: vi.fn() }
  await readyRoutes(server, () => [server])
    .get('/readyz')!
    .answer({ response, url: new URL('http://host/readyz?all') } as never)
  expect(response.writeHead.mock.calls[0]![0]).toBe(503)
})

test.each([
  ['init', 'kind: restore\nany reason'],
  ['init', 'a restore was interrupted. Run "coppice init --restore" again'],
  ['run', 'kind: replaced\nany reason'],
])('a pod calls "%s" with the fence %j', (command, fence) => {
  const pod = mkdtempSync(join(dir, 'pod-'))
  mkdirSync(join(pod, 'r1'))
  const files = { 'r1/FENCED': fence, 'machine.json': '', node: 'echo init >&3', coppice: 'echo $1 >&4' }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(pod, name), `${text}\n`, { mode: 0o700 })
  const env = { PATH: `${pod}:${process.env['PATH']}`, COPPICE_DATA: pod, POD_NAME: 'pod-0', POD_HOST: 'pod-0' }
  const called = execFileSync('sh', ['-c', 'sh deploy/helm/coppice/files/start.sh 4>&1'], { env, encoding: 'utf8' })
  expect(called.trim()).toBe(command)
})
