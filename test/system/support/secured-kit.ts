// A secured cluster inside the test's process: one config server, three members and a spare.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { clientDialers, connectAdmin } from '@coppice/clerk'
import { secureDial, tokenHash } from '@coppice/runtime'
import { createLogger, type Logger } from '@coppice/runtime/server'
import { serveConfig, serveReplica, type ServeReplicaOptions } from '@coppice/server'
import { freeAddress, until } from '../../kit/index.mjs'
import type { jsonClient } from '../../oracles/etcd/clients.mjs'
import { ROOT_LOGIN } from '../../oracles/etcd/random-users.mjs'
import { newDataDir, TestCa, type Issued } from '../../runtime/support/tls-kit.ts'

export async function serverOptions(role: 'config' | 'replica', id: string, { key, chain, roots }: Issued) {
  const dir = newDataDir()
  const certificates = { ca: join(dir, 'ca'), cert: join(dir, 'cert'), key: join(dir, 'key') }
  writeFileSync(certificates.ca, roots)
  writeFileSync(certificates.cert, chain)
  writeFileSync(certificates.key, key)
  return {
    id,
    listen: await freeAddress(),
    dataDir: newDataDir(),
    certificates,
    logger: createLogger({ id, role, level: 'silent' }),
  }
}

function recordingLogger(log: (line: string) => void): Logger {
  const record = (...entry: unknown[]) => log(JSON.stringify(entry))
  const silent = createLogger({ id: 'r0', role: 'replica', level: 'silent' })
  return { ...silent, event: record, debug: record, warn: record, error: record }
}

/**
 * `oldCa` is trusted like the cluster's own CA until `dropOldCa`. With `log`, the servers pass it all their log lines.
 * `serveWith` starts the named replicas, for example with another release. r1 is then the primary, and r4 the spare.
 */
export async function startSecured(
  options: Partial<ServeReplicaOptions> = {},
  {
    oldCa,
    log,
    serveWith,
  }: { serveWith?: Record<string, typeof serveReplica>; oldCa?: TestCa; log?: (line: string) => void } = {},
) {
  const ca = await TestCa.create()
  const started: Awaited<ReturnType<typeof serverOptions>>[] = []
  const optionsOf = async (role: 'config' | 'replica', id: string) => {
    const issued = await ca.issue(`test/${role}/${id}`, { ip: '127.0.0.1' })
    const own = await serverOptions(role, id, { ...issued, roots: issued.roots + (oldCa?.pem ?? '') })
    started.push(own)
    return log === undefined ? own : { ...own, logger: recordingLogger(log) }
  }
  const config = await optionsOf('config', 'c1')
  const configServers = [{ id: 'c1', address: config.listen }]
  const servers: { stop(): Promise<unknown> }[] = [await serveConfig({ ...config, peers: configServers })]
  for (const id of ['r1', 'r2', 'r3', 'r4'])
    servers.push(
      await (serveWith?.[id] ?? serveReplica)({ ...(await optionsOf('replica', id)), configServers, ...options }),
    )
  const credentials = await ca.credentials('test/config/c1')
  const admin = connectAdmin([config.listen], { timeout: '60s' }, secureDial({ credentials }))
  await until('a group', async () => (await admin.getConfig()).servers.length === 4, 60_000)
  if (serveWith !== undefined) await admin.reconfigure(['r1', 'r2', 'r3'], 'order')
  const { secret } = await admin.tokens.create({ scopes: ['read', 'write', 'lock', 'admin'] })
  const { members, servers: entries } = await admin.getConfig()
  const spare = entries.find(({ id }) => !members.includes(id))!.id
  return {
    admin,
    adminToken: secret,
    ca,
    credentials,
    configAddress: config.listen,
    dataDirs: started.map(({ dataDir }) => dataDir),
    dropOldCa: () => started.forEach(({ certificates }) => writeFileSync(certificates.ca, ca.pem)),
    url: `coppice://${config.listen}?ca=${ca.fingerprint}`,
    tls: { ca: Buffer.from(ca.pem) },
    /** The primary, the backups and the spare. */
    addresses: [...members, spare].map((id) => entries.find((each) => each.id === id)!.address),
    /** Creates tokens with the scope read over one link, whereas the admin client would open two for each. */
    createReaders: async (count: number) => {
      const secrets = Array.from({ length: count }, (_, i) => `cop_${i}`)
      const { replicaDialer } = clientDialers('main', undefined, secureDial({ credentials }))
      const [primary] = (await admin.getConfig()).members
      const link = replicaDialer.dial(entries.find(({ id }) => id === primary)!.address)
      let answers = 0
      link.onMessage = () => void answers++
      for (const [requestId, id] of secrets.entries()) {
        const limits = { prefixes: [], ttlMs: null, uses: null }
        link.send({
          kind: 'tokens',
          requestId,
          change: { kind: 'create', id, hash: tokenHash(id), scopes: ['read'], ...limits },
        })
      }
      await until('the tokens', () => answers === count, 60_000)
      link.close()
      return secrets
    },
    close: async () => {
      await admin.close()
      await Promise.all(servers.map((server) => server.stop()))
    },
  }
}

/** Takes the steps with which etcd's manual enables authentication. */
export async function addRoot(client: Pick<ReturnType<typeof jsonClient>, 'call'>, token?: string): Promise<void> {
  const steps = { userAdd: ROOT_LOGIN, userGrantRole: { user: 'root', role: 'root' }, authEnable: {} }
  for (const [name, request] of Object.entries(steps)) {
    const { error } = await client.call(name, request, token)
    if (error !== undefined) throw new Error(`${name}: ${error.message}`)
  }
}
