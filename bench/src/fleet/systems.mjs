// The clusters that a fleet runs against. `restart` and `killPrimary` resolve when the cluster is whole again, with the
// number of epochs or elections that the fault explains. Each server has a process session of its own, so Linux gives it
// a share of the CPU however busy the clients are.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { connect, connectAdmin } from '../harness/sdk.ts'
import { until } from '../../../test/kit/index.mjs'
import { PATIENCE_MS, startCoppice, startEtcd } from '../../../test/kit/servers.mjs'
import { note } from '../base/tool.ts'

/** The options are `tls`, `spares`, and `release`: the directory of an earlier release's built clone. */
export const SYSTEMS = {
  etcd,
  grpc: (options) => coppice(options),
  native: (options) => coppice(options, {}),
  suspend: (options) => coppice(options, { suspend: true }),
  'old-clients': (options) => coppice(options, { library: libraryOf(options) }),
  'old-release': (options) => coppice(options, { library: libraryOf(options) }, fileOf(options, 'bin/coppice.js')),
  'old-grpc': (options) => coppice(options, undefined, fileOf(options, 'bin/coppice.js')),
}

function fileOf({ release }, path) {
  if (release === '') throw new Error('old-clients, old-release and old-grpc need --release DIR')
  return join(release, path)
}

function libraryOf(options) {
  return pathToFileURL(fileOf(options, 'dist/entries/index.js')).href
}

async function etcd({ tls }) {
  const cluster = await startEtcd(3, { tls, detached: true })
  const metric = async (member, name) =>
    Number(new RegExp(`^etcd_server_${name} (.*)`, 'm').exec(await cluster.metrics(member))[1])
  const changesSeenBy = (member) => metric(member, 'leader_changes_seen_total')
  // A restart resets a member's counters, so a member that keeps running counts the elections.
  let [witness, offset] = [0, 0]
  const epochs = async () => offset + (await changesSeenBy(witness))
  const restart = async (member, signal = 'SIGTERM') => {
    const before = await epochs()
    witness = (member + 1) % 3
    offset = before - (await changesSeenBy(witness))
    const elections = await metric(member, 'is_leader')
    await cluster.restart(member, signal)
    return elections
  }
  const findLeader = async () => {
    for (const member of [0, 1, 2]) if ((await metric(member, 'is_leader')) === 1) return { member }
  }
  return {
    access: { addresses: cluster.addresses, tls },
    pids: cluster.pids,
    epochs,
    restart,
    killPrimary: async () => restart((await until('a leader', findLeader, PATIENCE_MS)).member, 'SIGKILL'),
    /** A follower. */
    async bystander() {
      const member = ((await until('a leader', findLeader, PATIENCE_MS)).member + 1) % 3
      return {
        address: cluster.addresses[member],
        signal: (name) => process.kill(cluster.pids()[member], name),
        crash: () => cluster.restart(member, 'SIGKILL'),
      }
    },
    close: once(cluster.close),
  }
}

/** `native` has the settings of native clients. Without it, the clients use gRPC. */
async function coppice({ tls, spares }, native, bin) {
  const { dev, addresses, pids, command, close } = await startCoppice({ tls, bin, spares })
  const json = async (...args) => JSON.parse(await command(...args, '-o', 'json'))
  const { url, token } = tls ? await json('token', 'create', 'fleet', '--scope', 'read,write,lock') : { url: dev.url }
  // Polling with the command would take half a core from the fleet.
  const admin = connectAdmin(url, { token, timeout: PATIENCE_MS })
  let observer
  const replace = async (member, signal) => {
    const { pid } = dev.clusterJson.replicas[member]
    process.kill(pid, signal)
    await until('a new process', () => ![0, undefined, pid].includes(dev.clusterJson.replicas[member].pid), PATIENCE_MS)
  }
  const restart = async (member, signal = 'SIGTERM') => {
    const { epoch } = await admin.getConfig()
    await replace(member, signal)
    const isWhole = (status) => status.epoch > epoch && status.members.length === 3
    await until('three members', async () => isWhole(await admin.getConfig()), PATIENCE_MS)
    // One epoch without the member, and one with it.
    return 2
  }
  return {
    access: native ? { url, token, ...native } : { addresses, tls, token },
    pids,
    /** This client stays connected to all members. One with a single connection would queue with the fleet after a fault. */
    async countKeys(role) {
      observer ??= await connect(url, { token, timeout: PATIENCE_MS })
      return observer.kv.count({ prefix: `${role}/` })
    },
    async epochs() {
      const { epochs } = await json('epochs')
      for (const { epoch, cause, detail } of epochs.slice(1)) note(`epoch ${epoch}: ${cause} (${detail})`)
      return epochs.length
    },
    restart,
    async killPrimary() {
      const [primary] = (await admin.getConfig()).members
      return restart(
        dev.clusterJson.replicas.findIndex(({ id }) => id === primary),
        'SIGKILL',
      )
    },
    /** A spare if there is one, and otherwise a backup. */
    async bystander() {
      const { members } = await admin.getConfig()
      const ids = dev.clusterJson.replicas.map(({ id }) => id)
      const member = ids.indexOf(ids.find((id) => !members.includes(id)) ?? members.at(-1))
      return {
        address: addresses[member],
        signal: (name) => process.kill(dev.clusterJson.replicas[member].pid, name),
        crash: () => replace(member, 'SIGKILL'),
      }
    },
    close: once(() => Promise.all([admin.close(), observer?.close(), close()])),
  }
}

function once(run) {
  let result
  return () => (result ??= run())
}
