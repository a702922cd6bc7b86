// The clusters that hold a large store. Members are numbered in the order of `addresses`.
import { randomUUID } from 'node:crypto'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { connectAdmin } from '../harness/sdk.ts'
import { COMMAND } from '../../../test/kit/command.mjs'
import { allGone } from '../../../test/kit/processes.mjs'
import { until } from '../../../test/kit/index.mjs'
import { run, startCoppice, startEtcd } from '../../../test/kit/servers.mjs'

const TIMEOUT_MS = 1_200_000

export const eventually = (what, check) => until(what, check, TIMEOUT_MS)

export const SYSTEMS = {
  etcd,
  coppice: () => coppice(COMMAND),
  release: (dir) => coppice(join(dir, 'bin/coppice.js')),
}

async function etcd() {
  // The default of etcd 3.5 would keep 100,000 entries in memory. This is the value that kubeadm sets.
  // With the strict check, etcd would refuse to add a member until 5 s after the restart, which is no cost of the copy.
  const flags = { 'snapshot-count': 10_000, 'strict-reconfig-check': false }
  const cluster = await startEtcd(3, { detached: true, flags })
  const members = [0, 1, 2]
  const leader = async () => {
    const leads = async (member) => /^etcd_server_is_leader 1/m.test(await cluster.metrics(member))
    return (
      (await eventually(
        'a leader',
        async () => (await Promise.all(members.map(leads))).indexOf(true) + 1 || undefined,
      )) - 1
    )
  }
  const etcdctlAt =
    (member) =>
    (...args) =>
      run('etcdctl', ['--endpoints', cluster.addresses[member], '--command-timeout', `${TIMEOUT_MS}ms`, ...args])
  return {
    ...cluster,
    leader,
    killAll: () => Promise.all(members.map(cluster.kill)),
    startAll: () => members.forEach((member) => cluster.start(member)),
    async wipe(member) {
      const etcdctl = etcdctlAt(await leader())
      const list = async () =>
        (await etcdctl('member', 'list'))
          .trim()
          .split('\n')
          .map((line) => line.split(', '))
      const [id, , name, peer] = (await list()).find((fields) => fields[4].endsWith(cluster.addresses[member]))
      await cluster.kill(member)
      await eventually('the removal', async () => (await list()).length === 2 || etcdctl('member', 'remove', id))
      renameSync(join(cluster.dir, name), join(cluster.dir, 'wiped'))
      await eventually(
        'the addition',
        async () => (await list()).length === 3 || etcdctl('member', 'add', name, '--peer-urls', peer),
      )
      cluster.start(member, { 'initial-cluster-state': 'existing' })
    },
    dirOf: (member) => join(cluster.dir, `e${member}`),
    // A snapshot of etcd includes its key history.
    historyCopied: async () => undefined,
    backup: (file) => etcdctlAt(0)('snapshot', 'save', file),
  }
}

async function coppice(bin) {
  // A clean stop saves the code cache, which only a build that has run before would otherwise have for its restart.
  await (await startCoppice({ bin })).close()
  const { dev, dir, addresses, pids, start, close } = await startCoppice({ bin, restartAfter: '1ms' })
  let admin = connectAdmin(dev.url)
  const replicas = () => dev.clusterJson.replicas
  const wholeAfter = (epoch) =>
    eventually('three members', async () => {
      const config = await admin.getConfig()
      return config.epoch > epoch && config.members.length === 3 && config
    })
  return {
    addresses,
    dir,
    url: () => dev.url,
    pids: () => (existsSync(join(dev.dataDir, 'cluster.json')) ? replicas().map(({ pid }) => pid) : []),
    killed: (member) => allGone([replicas()[member].pid]),
    async lead(member) {
      const ids = [...new Set([replicas()[member], ...replicas()].map(({ id }) => id))]
      await eventually('the new primary', async () => (await admin.reconfigure(ids, randomUUID())).ok)
    },
    async leader() {
      const [primary] = (await wholeAfter(0)).members
      return replicas().findIndex(({ id }) => id === primary)
    },
    async killAll() {
      const all = [dev.clusterJson.dev.pid, ...pids()]
      // A server that saw the end of its supervisor would stop cleanly.
      for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of all) process.kill(pid, signal)
      await allGone(all)
    },
    startAll: () => start(TIMEOUT_MS),
    async wipe(member) {
      const { epoch } = await wholeAfter(0)
      const { id, pid } = replicas()[member]
      // The supervisor restarts the server at once, so the directory must be gone before it dies.
      process.kill(pid, 'SIGSTOP')
      renameSync(join(dev.dataDir, id), join(dir, 'wiped'))
      process.kill(pid, 'SIGKILL')
      await wholeAfter(epoch)
    },
    dirOf: (member) => join(dev.dataDir, replicas()[member].id),
    historyCopied: () =>
      eventually('the copy of the key history', async () => {
        const { groups } = await (await fetch(`http://${replicas()[0].address}/liveness`)).json()
        return Object.values(groups).every(({ missingHistory = [] }) => missingHistory.length === 0)
      }),
    backup: (file) => run(process.execPath, [bin, '--data', dev.dataDir, 'backup', file]),
    async restore(file) {
      await admin.close()
      await dev.remove()
      await run(process.execPath, [bin, '--data', dev.dataDir, 'restore', file])
      await start(TIMEOUT_MS)
      admin = connectAdmin(dev.url)
      await wholeAfter(0)
    },
    close: () => Promise.all([admin.close(), close()]),
  }
}
