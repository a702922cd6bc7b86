// Rehearses "Move from etcd" of docs/etcd/moving.md with the commands of that page, and then freezes each host in turn.
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { condaPrograms } from '../../kit/conda.mjs'
import { Host } from '../../kit/host.ts'
import { freePorts, pause, until } from '../../kit/index.mjs'
import { Psql } from '../../oracles/postgresql/psql.mjs'
import { runShell } from '../support/shell.ts'
import { findTool } from '../support/tools.ts'
import { startClients } from './clients.ts'
import { PASSWORDS, startSecuredEtcd } from './secured-etcd.ts'

/** Longer than the TTL of the leases of Patroni and the worker. */
const FREEZE_MS = 25_000
const HOSTS = ['127.0.73.1', '127.0.73.2', '127.0.73.3']

const page = readFileSync(new URL('../../../docs/etcd/moving.md', import.meta.url), 'utf8')
const section = page.split(/^## /m).find((each) => each.startsWith('Move from etcd'))!
const [install, pausePatroni, copy, exportCa, resumePatroni, checkHealth] = section.match(/(?<=```sh\n)[^`]+/g)!

test('the clients of a secured etcd need only new endpoints and a new CA, and outlast each frozen host', async ({
  skip,
}) => {
  const bin = await condaPrograms('coredns', '1.8.4', ['coredns'])
  skip(bin === undefined || ['etcd', 'patroni'].some((name) => findTool(name) === undefined))
  const dir = mkdtempSync(join(tmpdir(), 'migration-'))
  chmodSync(dir, 0o755)
  onTestFinished(() => rmSync(dir, { recursive: true, maxRetries: 10 }))
  const hosts = HOSTS.map(() => new Host())
  onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.remove()))))

  const etcd = await startSecuredEtcd(dir)
  const installation = { dir, coredns: join(bin!, 'coredns'), postgresPort: (await freePorts(12))[0]! }
  let clients = await startClients(installation, etcd)
  onTestFinished(async () => {
    await clients.stop()
    // A paused Patroni leaves its PostgreSQL running.
    for (const name of clients.postgres.names) await clients.postgres.kill(name, true)
  })
  const logs = (): string =>
    ['pg1', 'pg2'].map((name) => readFileSync(join(dir, `postgres/${name}.log`), 'utf8')).join('')
  await clients.untilServing('etcd')
  // A demotion restarts PostgreSQL, which would end this session.
  const session = await until(
    'a primary',
    async () => {
      const psql = new Psql(clients.postgres.address(), clients.postgres.env)
      await psql.ask('create table steps (name text)')
      return psql
    },
    180_000,
  )
  onTestFinished(() => session.close())
  const expectService = async (step: string): Promise<void> => {
    await session.ask(`insert into steps values ('${step}')`)
    await clients.untilServing(step)
    expect(logs()).not.toMatch(/demot/i)
  }

  const here = (commands = ''): string =>
    commands
      .replaceAll('10.0.1.1:2379,10.0.1.2:2379', etcd.endpoints.join())
      .replaceAll('10.0.0.', '127.0.73.')
      .replaceAll('/etc/etcd', dir)
      .replaceAll('/etc/patroni.yml', join(dir, 'postgres/pg1.yml'))
      .replaceAll('/var/lib/coppice', hosts[0]!.dataDir)
  const type = (commands?: string) => runShell(here(commands), { cwd: dir, env: { no_proxy: '*', NO_PROXY: '*' } })
  const follow = async (commands?: string): Promise<string> => {
    const { code, out, err } = await type(commands)
    expect(code, out + err).toBe(0)
    return out + err
  }
  const untilHealthy = () =>
    until('three healthy hosts', async () => (await follow(checkHealth)).match(/is healthy/g)?.length === 3)
  const untilWhole = () =>
    until(
      'three members',
      async () => JSON.parse((await hosts[0]!.coppice(['status', '-o', 'json'])).out).members.length === 3,
      180_000,
    )

  const [init, joining] = here(install).match(/(?<=coppice ).*(?= --data)/g)!
  const invitation = JSON.parse(await hosts[0]!.start([...init.split(' '), '-o', 'json'])).join
  for (const i of [1, 2])
    await hosts[i]!.start(joining!.replace(HOSTS[1]!, HOSTS[i]!).split(' '), { stdin: `${invitation}\n` })
  await untilWhole()
  await follow(pausePatroni)
  await clients.stop()
  writeFileSync(
    join(dir, 'passwords.txt'),
    Object.entries(PASSWORDS)
      .map((pair) => pair.join(':'))
      .join('\n'),
  )
  await follow(copy)
  await etcd.close()
  await follow(exportCa)
  const before = logs().split('PAUSE: no action').length
  clients = await startClients(installation, {
    endpoints: HOSTS.map((ip) => `${ip}:7111`),
    caFile: join(dir, 'coppice-ca.crt'),
  })
  await until('Patroni to run again', () => logs().split('PAUSE: no action').length > before + 2)
  await follow(resumePatroni)
  await untilHealthy()
  await expectService('moved')

  for (const [i, host] of hosts.entries()) {
    host.signalAll('SIGSTOP')
    try {
      const [health] = await Promise.all([pause(FREEZE_MS / 2).then(() => type(checkHealth)), pause(FREEZE_MS)])
      expect(health.out + health.err).toContain(`${HOSTS[i]}:7111 is unhealthy`)
      await expectService(`frozen-${i}`)
    } finally {
      host.signalAll('SIGCONT')
    }
    await untilWhole()
    await untilHealthy()
  }
  await expectService('whole')
}, 900_000)
