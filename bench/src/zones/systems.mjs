// Starts each system on the same three hosts. `arrange` makes the first host lead, and gives Coppice these members.
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { supervise } from '../../../test/kit/command.mjs'
import { until } from '../../../test/kit/index.mjs'
import { PATIENCE_MS, run, stop } from '../../../test/kit/servers.mjs'

export const HOSTS = [1, 2, 3]
export const CLIENT = 4

export async function startSystems(atEnd, network, cwd, commands) {
  const site = siteOf(atEnd, network, cwd)
  const systems = { etcd: etcd(site) }
  for (const [i, [name, bin]] of Object.entries(commands).entries()) systems[name] = coppice(site, bin, 7_100 + 100 * i)
  for (const system of Object.values(systems)) await system.arrange('r1,r2,r3')
  return systems
}

/** Starts servers on the hosts, and runs commands on the client's host. All of them work in `cwd`. */
export function siteOf(atEnd, network, cwd) {
  // `coppice run` gives its servers this setting.
  const env = { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1', ...process.env }
  return {
    cwd,
    addressesAt: (port) => HOSTS.map((host) => `${network.addressOf(host)}:${port}`),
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

function coppice(site, bin, port) {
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
