// Starts three members of etcd on loopback.
import { renameSync } from 'node:fs'
import { join } from 'node:path'
import type { AtEnd } from '../base/tool.ts'
import * as kit from './kit.ts'
import { eventually, LONG_MS, type System } from './system.ts'

const MEMBERS = [0, 1, 2]

interface EtcdOptions extends kit.Placement {
  /** Whether the clients use TLS, and whether the members do. */
  readonly tls?: boolean
  readonly peerTls?: boolean
  readonly flags?: object
}

/** By default each member has its own session, so that Linux gives it a share of the CPU however busy the clients are. */
export async function startEtcd(atEnd: AtEnd, options: EtcdOptions = {}): Promise<System> {
  const cluster = await kit.startEtcd(MEMBERS.length, { detached: true, ...options })
  atEnd(cluster.close)
  const { addresses, dir } = cluster
  const pids = cluster.pids as () => number[]
  const metric = async (member: number, name: string): Promise<number> =>
    Number(new RegExp(`^etcd_server_${name} (.*)`, 'm').exec(await cluster.metrics(member))![1])
  const findLeader = async (): Promise<number | undefined> => {
    const leads = await Promise.all(MEMBERS.map((member) => metric(member, 'is_leader')))
    return MEMBERS.find((member) => leads[member] === 1)
  }
  const leader = (): Promise<number> => eventually('a leader', findLeader)
  const etcdctl = (member: number, ...args: string[]): Promise<string> =>
    kit.run('etcdctl', ['--endpoints', addresses[member], '--command-timeout', `${LONG_MS}ms`, ...args])
  // A restart resets a member's counters, so a member that keeps running counts the elections.
  let [witness, offset] = [0, 0]
  const electionsSeen = (): Promise<number> => metric(witness, 'leader_changes_seen_total')
  const epochs = async (): Promise<number> => offset + (await electionsSeen())
  const dirOf = (member: number): string => join(dir, `e${member}`)
  return {
    addresses,
    dir,
    dirOf,
    pids,
    memberPids: pids,
    leader,
    bystander: async () => ((await leader()) + 1) % MEMBERS.length,
    epochs,
    crash: (member) => cluster.restart(member, 'SIGKILL'),
    async restart(member, signal) {
      const before = await epochs()
      witness = (member + 1) % MEMBERS.length
      offset = before - (await electionsSeen())
      const elections = await metric(member, 'is_leader')
      await cluster.restart(member, signal)
      return elections
    },
    killAll: () => Promise.all(MEMBERS.map(cluster.kill)),
    startAll: async () => MEMBERS.forEach((member) => cluster.start(member, {})),
    async wipe(member) {
      const at = await leader()
      const list = async (): Promise<string[][]> =>
        (await etcdctl(at, 'member', 'list'))
          .trim()
          .split('\n')
          .map((line) => line.split(', '))
      const change = (size: number, ...args: string[]): Promise<unknown> =>
        eventually(`${size} members`, async () => (await list()).length === size || etcdctl(at, 'member', ...args))
      const [id, , name, peer] = (await list()).find((fields) => fields[4]!.endsWith(addresses[member]!))!
      await cluster.kill(member)
      await change(MEMBERS.length - 1, 'remove', id!)
      renameSync(dirOf(member), join(dir, 'wiped'))
      await change(MEMBERS.length, 'add', name!, '--peer-urls', peer!)
      cluster.start(member, { 'initial-cluster-state': 'existing' })
    },
    // A snapshot of etcd includes its key history.
    historyCopied: async () => undefined,
    backup: (file) => etcdctl(0, 'snapshot', 'save', file),
  }
}
