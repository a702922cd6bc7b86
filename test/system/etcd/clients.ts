// The programs that use the store: Patroni with two PostgreSQL nodes, a Python worker and CoreDNS.
import { spawn } from 'node:child_process'
import { Resolver } from 'node:dns/promises'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { supervise } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { stop } from '../../kit/servers.mjs'
import { PostgresNodes } from '../../oracles/postgresql/nodes.mjs'
import { etcdctlAsRoot, PASSWORDS } from './secured-etcd.ts'

/** All that the clients' configurations say about the store, and so all that a move may change. */
interface Store {
  readonly endpoints: string[]
  readonly caFile: string
}

interface Installation {
  /** It has the certificates. */
  readonly dir: string
  readonly coredns: string
  readonly postgresPort: number
}

export async function startClients({ dir, coredns, postgresPort }: Installation, { endpoints, caFile }: Store) {
  const login = { username: 'patroni', password: PASSWORDS.patroni, cert: `${dir}/plain.crt`, key: `${dir}/plain.key` }
  const security = { protocol: 'https', cacert: caFile, ...login }
  const postgres = new PostgresNodes({
    dir: join(dir, 'postgres'),
    etcd: endpoints,
    security,
    port: postgresPort,
    count: 2,
  })
  for (const name of postgres.names) postgres.start(name)

  const options = { cwd: dir, env: {} }
  const script = fileURLToPath(new URL('worker.py', import.meta.url))
  const worker = spawn('/usr/bin/python3', [script, PASSWORDS.worker, caFile, ...endpoints], options)
  const printed = { renewals: 0, errors: '' }
  worker.stdout.on('data', () => printed.renewals++)
  worker.stderr.on('data', (text) => (printed.errors += text))

  const address = await freeAddress()
  const plugin = `etcd {\nendpoint ${endpoints.map((each) => `https://${each}`).join(' ')}\ntls dns.crt dns.key ${caFile}\n}`
  writeFileSync(join(dir, 'Corefile'), `example.test:${address.split(':')[1]} {\nbind 127.0.0.1\n${plugin}\n}\n`)
  const dns = spawn(coredns, [], { ...options, stdio: 'ignore' })
  const resolver = new Resolver({ timeout: 1_000, tries: 1 })
  resolver.setServers([address])
  for (const child of [worker, dns]) void supervise(child)

  return {
    postgres,
    /** Waits until the worker has renewed its lease, and CoreDNS serves a new record with this text. */
    async untilServing(text: string): Promise<void> {
      const before = printed.renewals
      await until('a renewal', () => printed.renewals > before || worker.exitCode !== null)
      expect(worker.exitCode, printed.errors).toBeNull()
      await etcdctlAsRoot(dir, endpoints, caFile)(['put', '/skydns/test/example/app', JSON.stringify({ text })])
      await until(`the record "${text}"`, async () => (await resolver.resolveTxt('app.example.test')).join() === text)
    },
    stop: async () => void (await Promise.all([postgres.stop(), stop(worker, 'SIGKILL'), stop(dns, 'SIGKILL')])),
  }
}
