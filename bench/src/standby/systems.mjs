// Starts secured clusters on the same three hosts: etcd with TLS, and Coppice with `init` and `join`. Each system has its
// own client, whose `load` runs one of the loads. `arrange` makes the first host lead.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { COMMAND } from '../../../test/kit/command.mjs'
import { until } from '../../../test/kit/index.mjs'
import { PATIENCE_MS } from '../../../test/kit/servers.mjs'
import { tempDir } from '../base/tool.ts'
import { startClient } from '../zones/client.mjs'
import { etcd, HOSTS, siteOf } from '../zones/systems.mjs'

const COPPICE = [process.execPath, COMMAND]
/** The setting of kubeadm, and the default since etcd 3.6. With that of 3.5, each restart would replay all the data. */
const ETCD_SNAPSHOT_COUNT = 10_000

/** The third host of Coppice only votes, until `arrange` makes it a standby. */
export async function startSystems(atEnd, network, ms) {
  const site = siteOf(atEnd, network, tempDir(atEnd))
  const systems = { etcd: await securedEtcd(site, network), coppice: await securedCoppice(site) }
  for (const system of Object.values(systems)) {
    const runLoad = await startClient(atEnd, network, ms)
    system.load = (load, amount) => runLoad(system, load, amount)
  }
  return systems
}

async function securedEtcd(site, network) {
  const [key, certificate] = ['etcd.key', 'etcd.crt']
  const names = `subjectAltName=${HOSTS.map((host) => `IP:${network.addressOf(host)}`)}`
  const request = `req -x509 -nodes -subj /CN=etcd -addext ${names} -newkey ec -pkeyopt ec_paramgen_curve:P-256`
  await site.run('openssl', ...request.split(' '), '-keyout', key, '-out', certificate)
  const system = etcd(site, {
    'cert-file': certificate,
    'key-file': key,
    'peer-cert-file': certificate,
    'peer-key-file': key,
    'peer-trusted-ca-file': certificate,
    'snapshot-count': ETCD_SNAPSHOT_COUNT,
  })
  await system.arrange()
  return { ...system, credentials: { ca: readFileSync(join(site.cwd, certificate), 'utf8') } }
}

async function securedCoppice(site) {
  const command = (...args) => site.run(...COPPICE, ...args, '--data', 'host-1')
  const json = async (...args) => JSON.parse(await command(...args, '-o', 'json'))
  const untilDone = (...args) => until(args.join(' '), () => command(...args), PATIENCE_MS)
  const listens = site.addressesAt(7_101)
  const servers = []
  for (const [i, host] of HOSTS.entries()) {
    const words = i === 0 ? ['init'] : ['join', '--from', 'join-line']
    const flags = { listen: listens[i], zone: `zone-${host}`, data: `host-${host}` }
    servers.push(site.start(host, [...COPPICE, ...words], flags, [...COPPICE, 'run']))
    if (i === 0) writeFileSync(join(site.cwd, 'join-line'), await untilDone('invite'))
    // The ids follow the order in which the hosts join.
    const hasJoined = async () => (await json('status')).processes.some(({ id }) => id === `r${host}`)
    await until(`the replica r${host}`, hasJoined, PATIENCE_MS)
  }
  const members = async () => (await json('status')).members.toSorted().join()
  await until('three members', async () => (await members()) === 'r1,r2,r3', PATIENCE_MS)
  await untilDone('reconfigure', '--to', 'r1,r2')
  const { token } = await json('token', 'create', 'bench', '--scope', 'read,write')
  return {
    addresses: site.addressesAt(7_111),
    credentials: { ca: await command('certs', 'ca'), token },
    servers,
    members,
    arrange: () => untilDone('reconfigure', '--to', 'r1,r2', '--standby', 'r3'),
  }
}
