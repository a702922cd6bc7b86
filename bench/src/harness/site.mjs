// Starts systems on the same three hosts, which are network namespaces. `arrange` makes the first host lead.
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tempDir, UsageError } from '../base/tool.ts'
import { commandOf } from './builds.ts'
import { SERVER_ENV } from './coppice.ts'
import { Network, PATIENCE_MS, run, stop, supervise, until } from './kit.ts'
import { startClient } from './processes.ts'

export const HOSTS = [1, 2, 3]
const CLIENT = 4
const COPPICE = [process.execPath, commandOf()]
/** The setting of kubeadm, and the default since etcd 3.6. With that of 3.5, each restart would replay all the data. */
const ETCD_SNAPSHOT_COUNT = 10_000

/** Creates the hosts of the servers, and one for clients and commands. All of them work in one directory. */
export function createSite(atEnd, mtu) {
  const network = Network.create(CLIENT, mtu)
  if (network === undefined)
    throw new UsageError('this benchmark needs Linux, root and ip, to create network namespaces')
  atEnd(() => network.remove())
  const cwd = tempDir(atEnd)
  const env = { ...process.env, ...SERVER_ENV }
  const ips = HOSTS.map((host) => network.addressOf(host))
  return {
    network,
    cwd,
    ips,
    addressesAt: (port) => ips.map((ip) => `${ip}:${port}`),
    startClient: (workload) => startClient(atEnd, workload, network.on(CLIENT)),
    /** The result starts the server again with `laterCommand`. */
    start(host, command, flags, laterCommand = command) {
      const options = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
      let child
      const start = (words = laterCommand) => {
        const [program, ...args] = [...network.on(host), ...words, ...options]
        void supervise((child = spawn(program, args, { cwd, env, stdio: 'ignore' })))
      }
      const pids = () => (child.exitCode === null && child.signalCode === null ? withChildren(child.pid) : [])
      const signal = (name) => pids().forEach((pid) => process.kill(pid, name))
      const kill = () => {
        signal('SIGKILL')
        return stop(child, 'SIGKILL')
      }
      start(command)
      atEnd(kill)
      return { start, pids, signal, kill, stop: () => stop(child) }
    },
    run(...command) {
      const [program, ...args] = [...network.on(CLIENT), ...command]
      return run(program, args, { cwd })
    },
  }
}

function withChildren(pid) {
  return [pid, ...readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)]
}

/** If `flags` name a self-signed `cert-file`, all ports serve TLS. */
export function etcd(site, flags = {}) {
  const { 'cert-file': certificate = '' } = flags
  const [addresses, peers] = [2_379, 2_380].map(site.addressesAt)
  const urlOf = (address) => `${certificate === '' ? 'http' : 'https'}://${address}`
  const urls = addresses.map(urlOf)
  const servers = HOSTS.map((host, i) =>
    site.start(host, ['etcd'], {
      name: `e${i}`,
      'listen-client-urls': urls[i],
      'advertise-client-urls': urls[i],
      'listen-peer-urls': urlOf(peers[i]),
      'initial-advertise-peer-urls': urlOf(peers[i]),
      'initial-cluster': peers.map((peer, n) => `e${n}=${urlOf(peer)}`).join(),
      'quota-backend-bytes': 8 * 2 ** 30,
      ...flags,
    }),
  )
  const trust = certificate === '' ? [] : ['--cacert', certificate]
  const etcdctl = (...args) => site.run('etcdctl', ...trust, '--endpoints', ...args)
  const lead = async () => {
    const [, id] = (await etcdctl(urls[0], 'endpoint', 'status')).split(', ')
    return etcdctl(urls.join(), 'move-leader', id)
  }
  return { addresses, servers, arrange: () => until('the leader of etcd', lead, PATIENCE_MS) }
}

/** Starts single servers from the command `bin`, on ports above `port`. `arrange` takes the members. */
export function coppice(site, bin, port) {
  const [voters, addresses] = [port + 1, port + 11].map(site.addressesAt)
  const peers = voters.map((address, i) => `c${HOSTS[i]}=${address}`).join()
  const config = voters.join()
  for (const [i, host] of HOSTS.entries()) {
    const start = (kind, id, flags) =>
      site.start(host, [process.execPath, bin, 'server', kind], { id, data: `${port}-${id}`, ...flags })
    start('configsvc', `c${host}`, { listen: voters[i], peers, wanted: HOSTS.length })
    start('replica', `r${host}`, { listen: addresses[i], config, zone: `zone-${host}` })
  }
  const reconfigure = (members) =>
    site.run(process.execPath, bin, 'reconfigure', '--to', members, '--config', config).then(() => true)
  return { addresses, arrange: (members) => until(`the members ${members}`, () => reconfigure(members), PATIENCE_MS) }
}

export async function securedEtcd(site) {
  const [key, certificate] = ['etcd.key', 'etcd.crt']
  const names = `subjectAltName=${site.ips.map((ip) => `IP:${ip}`)}`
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

/** Runs `init` and `join`. The third host only votes, until `arrange` makes it a standby. */
export async function securedCoppice(site) {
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
