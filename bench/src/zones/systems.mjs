// Starts each system on the same three hosts. `arrange` makes the first host lead, and gives Coppice these members
// and standbys.
import { spawn } from 'node:child_process'
import { supervise } from '../../../test/kit/command.mjs'
import { until } from '../../../test/kit/index.mjs'
import { PATIENCE_MS, run, stop } from '../../../test/kit/servers.mjs'

const HOSTS = [1, 2, 3]
export const CLIENT = 4

export async function startSystems(atEnd, network, cwd, commands) {
  // `coppice run` gives its servers this setting.
  const env = { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1', ...process.env }
  const site = {
    addressesAt: (port) => HOSTS.map((host) => `${network.addressOf(host)}:${port}`),
    start(host, command, flags) {
      const [program, ...args] = [...network.on(host), ...command]
      args.push(...Object.entries(flags).map(([name, value]) => `--${name}=${value}`))
      let child
      const start = () => void supervise((child = spawn(program, args, { cwd, env, stdio: 'ignore' })))
      start()
      atEnd(() => stop(child, 'SIGKILL'))
      return { host, start, signal: (signal) => child.kill(signal) }
    },
    run(...command) {
      const [program, ...args] = [...network.on(CLIENT), ...command]
      return run(program, args, { cwd })
    },
  }
  const systems = { etcd: etcd(site) }
  for (const [i, [name, bin]] of Object.entries(commands).entries()) systems[name] = coppice(site, bin, 7_100 + 100 * i)
  for (const system of Object.values(systems)) await system.arrange('r1,r2,r3')
  return systems
}

function etcd(site) {
  const [addresses, peers] = [2_379, 2_380].map(site.addressesAt)
  const servers = HOSTS.map((host, i) =>
    site.start(host, ['etcd'], {
      name: `e${i}`,
      'listen-client-urls': `http://${addresses[i]}`,
      'advertise-client-urls': `http://${addresses[i]}`,
      'listen-peer-urls': `http://${peers[i]}`,
      'initial-advertise-peer-urls': `http://${peers[i]}`,
      'initial-cluster': peers.map((peer, n) => `e${n}=http://${peer}`).join(),
      'quota-backend-bytes': 8 * 2 ** 30,
    }),
  )
  const lead = async () => {
    const [, id] = (await site.run('etcdctl', '--endpoints', addresses[0], 'endpoint', 'status')).split(', ')
    return site.run('etcdctl', '--endpoints', addresses.join(), 'move-leader', id)
  }
  return { addresses, servers, arrange: () => until('the leader of etcd', lead, PATIENCE_MS) }
}

function coppice(site, bin, port) {
  const [voters, addresses] = [port + 1, port + 11].map(site.addressesAt)
  const peers = voters.map((address, i) => `c${HOSTS[i]}=${address}`).join()
  const config = voters.join()
  const servers = HOSTS.flatMap((host, i) => {
    const start = (kind, id, flags) =>
      site.start(host, [process.execPath, bin, 'server', kind], { id, data: `${port}-${id}`, ...flags })
    return [
      start('configsvc', `c${host}`, { listen: voters[i], peers, wanted: HOSTS.length }),
      start('replica', `r${host}`, { listen: addresses[i], config, zone: `zone-${host}` }),
    ]
  })
  const reconfigure = (members, flags) =>
    site.run(process.execPath, bin, 'reconfigure', '--to', members, ...flags, '--config', config).then(() => true)
  return {
    addresses,
    servers,
    arrange: (members, ...flags) => until(`the members ${members}`, () => reconfigure(members, flags), PATIENCE_MS),
  }
}
