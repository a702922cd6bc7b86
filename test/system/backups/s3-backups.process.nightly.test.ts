// Backups in S3, against a real server (SeaweedFS) on loopback. A proxy in front of it makes uploads fail.
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, request, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { findWeed, startSeaweed } from '../../drill/seaweed.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

const weed = findWeed()
if (weed === undefined)
  console.warn('The S3 tests are skipped: SeaweedFS is not installed, and micromamba could not install it.')
const ONE_REPLICA = ['--config-servers', '1', '--replicas', '1', '--spares', '0']

describe.skipIf(weed === undefined)('S3', () => {
  const dev = Host.dev()
  const dir = mkdtempSync(join(tmpdir(), 'coppice-s3-'))
  const keyFile = join(dir, 'backup.key')
  let s3: Awaited<ReturnType<typeof startSeaweed>>
  let env: Record<string, string>
  let recipient: string
  /** Decides what happens to each request: a status to answer, `reset`, `hang`, or undefined to pass it on. */
  let fault: (request: IncomingMessage) => number | 'reset' | 'hang' | undefined

  const proxy = createServer((incoming, response) => {
    const action = fault(incoming)
    if (action === 'hang') return
    if (action === 'reset') return void incoming.socket.destroy()
    if (action !== undefined) return void incoming.resume().once('end', () => response.writeHead(action).end())
    const { method, url: path, headers } = incoming
    const outgoing = request({ host: '127.0.0.1', port: s3.port, method, path, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
    incoming.pipe(outgoing).on('error', () => response.destroy())
  })
  const isSecondPart = ({ url }: IncomingMessage): boolean => url!.includes('partNumber=2')
  const keysIn = async (query: string): Promise<string[]> =>
    [...(await (await s3.request(`backups?${query}`, {})).text()).matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key!)
  const objects = (prefix: string) => keysIn(`list-type=2&prefix=${prefix}`)
  const uploads = (prefix: string) => keysIn(`uploads=&prefix=${prefix}`)

  beforeAll(async () => {
    s3 = await startSeaweed(weed, join(dir, 's3'))
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    env = { ...s3.env, AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` }
    await dev.start(ONE_REPLICA)
    recipient = (await dev.coppice(['backup', 'keygen', keyFile])).out.trim()
    const db = await connect([dev.clusterJson.configServers[0]!.address], { timeout: '60s' })
    // The file needs two parts.
    for (let i = 0; i < 9; i++) await db.kv.put(`random/${i}`, randomBytes(2 ** 20))
    await db.kv.put('greeting', 'hello')
    await db.close()
  }, 400_000)
  beforeEach(() => void (fault = () => undefined))
  afterAll(async () => {
    proxy.closeAllConnections()
    proxy.close()
    await dev.remove()
    await s3?.stop()
    rmSync(dir, { recursive: true, force: true })
  })

  test('an encrypted backup survives transient errors, and is restored', async () => {
    const actions = [503, 'reset'] as (number | 'reset')[]
    fault = (incoming) => (isSecondPart(incoming) ? actions.shift() : undefined)
    const url = 's3://backups/a b+c&ü/monday (1).backup'
    expect(await dev.coppice(['backup', url, '--encrypt-to', recipient], { env })).toMatchObject({ code: 0 })
    expect(actions).toEqual([])
    expect(await dev.coppice(['backup', 'verify', url], { env })).toMatchObject({ code: 2 })
    const create = ['group', 'create', 'copy', '--restore', url, '--identity', keyFile]
    expect(await dev.coppice(create, { env })).toMatchObject({ code: 0 })
    expect((await dev.coppice(['--group', 'copy', 'kv', 'get', 'greeting'])).out.trim()).toBe('hello')
    await dev.coppice(['group', 'rm', 'copy', '--yes'])
  })

  test('a failed upload leaves neither an object nor parts', async () => {
    fault = (incoming) => (isSecondPart(incoming) ? 500 : undefined)
    const ran = await dev.coppice(['backup', 's3://backups/failed/x'], { env })
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('s3://backups/failed/x: HTTP status 500') })
    expect([await objects('failed'), await uploads('failed')]).toEqual([[], []])
  })

  test('a wrong secret, a missing object and missing credentials have their own exit codes', async () => {
    const verify = async (more: object) =>
      (await dev.coppice(['backup', 'verify', 's3://backups/none'], { env: { ...env, ...more } })).code
    expect(await verify({ AWS_SECRET_ACCESS_KEY: 'wrong' })).toBe(7)
    expect(await verify({})).toBe(3)
    expect(await verify({ AWS_ACCESS_KEY_ID: '' })).toBe(2)
  })

  test('an interrupted upload leaves no object, and the schedule removes its parts', async () => {
    let child: ChildProcess
    const options = { env, onStarted: (started: ChildProcess) => (child = started) }
    const schedule = ['backup', 's3://backups/kept', '--every', '2s', '--keep', '2']
    fault = (incoming) => (isSecondPart(incoming) && child.kill('SIGKILL') ? 'hang' : undefined)
    await dev.coppice(schedule, options)
    expect([await objects('kept/'), (await uploads('kept/')).length]).toEqual([[], 1])

    fault = () => undefined
    await s3.request('backups/kept/notes.txt', { method: 'PUT', body: 'not a backup' })
    const running = dev.coppice(schedule, options)
    const backups = async () => (await objects('kept/main-')).sort()
    const first = await until('a backup', async () => (await backups())[0])
    await until('the removal of the oldest backup', async () => !(await backups()).includes(first), 100_000)
    child!.kill('SIGTERM')
    await running
    expect((await backups()).length).toBeOneOf([2, 3])
    expect(await objects('kept/notes')).toEqual(['kept/notes.txt'])
    expect((await uploads('kept/')).filter((key) => key < first)).toEqual([])
    const newest = await dev.coppice(['backup', 'verify', 's3://backups/kept/'], { env })
    expect(newest).toMatchObject({ code: 0, err: expect.stringContaining((await backups()).at(-1)!) })
  })

  test("a replica's schedule reports its failures, and then its success", async () => {
    fault = () => 403
    const own = Host.dev()
    onTestFinished(() => own.remove())
    const schedule = { COPPICE_BACKUP_TO: 's3://backups/own', COPPICE_BACKUP_EVERY: '2s' }
    await own.start(ONE_REPLICA, { env: { ...env, ...schedule, COPPICE_BACKUP_ENCRYPT_TO: recipient } })
    const status = async () => {
      const metrics = await (await fetch(`http://${own.clusterJson.replicas[0]!.address}/stats`)).json()
      return (metrics as { backups: { failing: boolean; lastSuccessAtMs?: number } }).backups
    }
    await until('a failure', async () => (await status()).failing)
    expect(await status()).toMatchObject({ lastError: expect.stringContaining('403') })
    fault = () => undefined
    await until('a success', async () => (await status()).lastSuccessAtMs)
    const verified = await own.coppice(['backup', 'verify', 's3://backups/own/', '--identity', keyFile], { env })
    expect(verified).toMatchObject({ code: 0 })
  })
})
