// `coppice dev`: a whole cluster by one command, and nothing of it left when it ends, however it
// ends.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { allGone, isAlive } from '../../kit/processes.mjs'

const dev = Host.dev()
beforeAll(() => dev.start(['--restart-after', '200ms']))
afterAll(() => dev.remove())

interface Status {
  readonly epoch: number
  readonly primary: string
  readonly unreachable: readonly string[]
  readonly processes: readonly {
    readonly id: string
    readonly role: string
    readonly pid: number
    readonly epoch: number
    readonly nextIndex: number
    readonly commitIndex: number
    readonly lease: unknown
  }[]
}

async function status(): Promise<Status> {
  const { out, code } = await dev.coppice(['status', '-o', 'json'])
  expect(code).toBe(0)
  return JSON.parse(out) as Status
}

test('status shows every process with its role and pid', async () => {
  // "ready" means that the first epoch is chosen. The spare's registration and the primary's lease may come later.
  const { processes } = await until('all roles, and a lease of the primary', async () => {
    const now = await status()
    const roles = now.processes.map(({ role }) => role)
    expect(roles.sort()).toEqual(['backup', 'backup', 'configsvc', 'configsvc', 'leader', 'primary', 'spare'])
    expect(now.processes.find(({ role }) => role === 'primary')!.lease).not.toBe('none')
    return now
  })
  expect(processes.map(({ id }) => id)).toEqual(['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4'])
  expect(processes.map(({ pid }) => pid).sort()).toEqual(dev.servers.map(({ pid }) => pid).sort())
})

test('the kv commands work from a shell', async () => {
  expect((await dev.coppice(['kv', 'put', 'greeting', 'hello'])).code).toBe(0)
  expect((await dev.coppice(['kv', 'get', 'greeting'])).out).toBe('hello')
  const bytes = Buffer.from([0, 255, 10, 128])
  expect((await dev.coppice(['kv', 'put', 'bytes', '-'], { stdin: bytes })).code).toBe(0)
  const json = JSON.parse((await dev.coppice(['kv', 'get', 'bytes', '-o', 'json'])).out) as { valueBase64: string }
  expect(Buffer.from(json.valueBase64, 'base64')).toEqual(bytes)
  expect(await dev.coppice(['kv', 'get', 'nothing'])).toMatchObject({ code: 3, out: '' })
  expect(await dev.coppice(['kv', 'cond-put', 'greeting', 'wrong', 'new'])).toMatchObject({ code: 4, out: '' })
  expect((await dev.coppice(['kv', 'cond-put', 'greeting', 'hello', 'new'])).code).toBe(0)
  expect((await dev.coppice(['kv', 'ls'])).out).toBe('bytes\ngreeting\n')
  expect((await dev.coppice(['kv', 'del', 'bytes'])).code).toBe(0)
  expect((await dev.coppice(['kv', 'del', 'bytes'])).code).toBe(3)
})

test('the directory of the cluster is small, and git ignores it', () => {
  const files = readdirSync(dev.dataDir, { recursive: true, encoding: 'utf8' })
  const sizes = files.map((file) => statSync(join(dev.dataDir, file), { throwIfNoEntry: false })?.size ?? 0)
  expect(files.filter((file) => file.endsWith('reserve'))).toEqual([])
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(16 * 2 ** 20)
  const git = (...args: string[]) => execFileSync('git', args, { cwd: dirname(dev.dataDir), encoding: 'utf8' })
  git('init', '--quiet')
  expect(git('status', '--porcelain')).toBe('')
})

test('lock passes its token to the command and returns its exit code', async () => {
  const ran = await dev.coppice(['lock', 'nightly', '--', 'sh', '-c', 'echo "token $COPPICE_LOCK_TOKEN"; exit 7'])
  expect(ran.code).toBe(7)
  expect(ran.out).toMatch(/^token [1-9]\d*\n$/)
})

test('lock exits with 4 when another process holds the lock', async () => {
  const holder = dev.coppice(['lock', 'busy', '--', 'cat'], { stdin: '' })
  // A second command waits for the first, which ends at once because its input does.
  expect((await holder).code).toBe(0)
  const marker = join(dev.dataDir, 'held-now')
  const long = dev.coppice([
    'lock',
    'busy',
    '--',
    'sh',
    '-c',
    `touch ${marker}; while [ -e ${marker} ]; do sleep 0.05; done`,
  ])
  await until('holder', () => existsSync(marker))
  const refused = await dev.coppice(['lock', 'busy', '--wait', '300ms', '--', 'true'])
  expect(refused.code).toBe(4)
  expect(refused.err).toContain('busy')
  rmSync(marker)
  expect((await long).code).toBe(0)
})

test('a second dev cluster on the same data is refused by name', async () => {
  const second = await dev.coppice(['dev', '--port', '0'])
  expect(second.code).toBe(1)
  expect(second.err).toContain(`in use by coppice dev (pid ${dev.clusterJson.dev.pid})`)
})

test('a server that chaos kills is restarted, unless --no-restart is given', async () => {
  const { id, pid } = dev.clusterJson.replicas.at(-1)!
  expect((await dev.coppice(['chaos', 'kill', id])).code).toBe(0)
  await allGone([pid])
  await until('restart', () => dev.clusterJson.replicas.at(-1)!.pid > 0 && dev.clusterJson.replicas.at(-1)!.pid !== pid)
  const again = dev.clusterJson.replicas.at(-1)!.pid
  expect((await dev.coppice(['chaos', 'kill', id, '--no-restart'])).code).toBe(0)
  await until('word that it stays down', () => dev.output.includes(`${id} stays down`))
  expect(dev.clusterJson.replicas.at(-1)!.pid).toBe(0)
  expect((await dev.coppice(['chaos', 'resume', id])).code).toBe(0)
  await until('restart', () => ![0, again].includes(dev.clusterJson.replicas.at(-1)!.pid))
})

test('a cluster that never ran an older release says nothing about a downgrade', async () => {
  const { code, out } = await dev.coppice(['status'])
  expect([code, out]).toEqual([0, expect.stringContaining('failure tolerance')])
  expect(out + dev.output).not.toContain('downgrade')
})

test('status names a config server that is down, and exits with 0', async () => {
  // Whoever was killed before may still be starting.
  await until('an answer of everybody', async () => (await status()).unreachable.length === 0)
  const { id, pid } = dev.clusterJson.configServers.at(-1)!
  expect((await dev.coppice(['chaos', 'kill', id, '--no-restart'])).code).toBe(0)
  await allGone([pid])
  // It may have led the others.
  await until('a leader', async () => !(await dev.coppice(['status'])).out.includes('an election is in progress'))
  const { code, out, err } = await dev.coppice(['status', '--timeout', '30s'])
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toContain(`1 of 7 processes does not answer: ${id}\n`)
  expect(out).toContain(
    `one more failure stops the config service. A killed server is restarted automatically, unless it is kept down. To resume it: "coppice chaos resume ${id} --data ${dev.dataDir}".`,
  )
  expect((await status()).unreachable).toEqual([id])
  expect((await dev.coppice(['chaos', 'resume', id])).code).toBe(0)
  await until('an answer of everybody', async () => (await status()).unreachable.length === 0)
})

test('status says how many config servers are needed while the config service is stopped', async () => {
  const down = dev.clusterJson.configServers.slice(0, 2)
  for (const { id } of down) expect((await dev.coppice(['chaos', 'kill', id, '--no-restart'])).code).toBe(0)
  await allGone(down.map(({ pid }) => pid))
  // Much else may run on this machine.
  const { code, out, err } = await dev.coppice(['status', '--timeout', '30s'])
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toContain('the config service is stopped: 1 of 3 config servers is up')
  expect(out).toContain(`To resume at least 1 of them: "coppice chaos resume ${down[0]!.id} --data`)
  for (const { id } of down) expect((await dev.coppice(['chaos', 'resume', id])).code).toBe(0)
  await until('an answer of everybody', async () => (await status()).unreachable.length === 0)
})

test('dev prints a new epoch', async () => {
  const { epoch } = await status()
  expect((await dev.coppice(['chaos', 'kill', 'primary'])).code).toBe(0)
  const printed = () => [...dev.output.matchAll(/^epoch (\d+): r\d/gm)].map((match) => Number(match[1]))
  await until('line of the new epoch', () => printed().some((each) => each > epoch))
  await until('an answer of everybody', async () => (await status()).unreachable.length === 0)
})

test('chaos exits with 3 for an unknown server', async () => {
  expect(await dev.coppice(['chaos', 'kill', 'r9'])).toMatchObject({ code: 3 })
})

test('an interrupted cluster leaves no process, and a second start continues with its data', async () => {
  const pids = dev.servers.map(({ pid }) => pid)
  expect(pids.every(isAlive)).toBe(true)
  const before = await status()
  expect(await dev.stop('SIGINT')).toEqual({ code: 0, signal: null })
  expect(pids.filter(isAlive)).toEqual([])
  await dev.start()
  expect((await dev.coppice(['kv', 'get', 'greeting'])).out).toBe('new')
  expect((await status()).epoch).toBeGreaterThanOrEqual(before.epoch)
})

test('the servers exit when dev is killed', async () => {
  const pids = dev.servers.map(({ pid }) => pid)
  expect(await dev.stop('SIGKILL')).toEqual({ code: null, signal: 'SIGKILL' })
  await allGone(pids)
  await dev.start()
  expect((await dev.coppice(['kv', 'get', 'greeting'])).out).toBe('new')
})
