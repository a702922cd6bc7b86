// Three members of etcd 3.5 and three replicas go through the same changes of leader and the same failure. Their
// Cluster and Maintenance services must answer alike, over each protocol.
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { findEtcd35, NO_ETCD_35, startEtcd } from '../../kit/servers.mjs'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'

const program = findEtcd35()
const QUESTIONS = ['memberList', 'status', 'alarm', 'hash', 'hashKv']
/** Their values differ between the two systems, but both must set them. */
const OWN_VALUES = /^(cluster_id|revision|raft.*|version|dbSize.*|hash|name|peerURLs)$/
/** etcd 3.6 has added these fields. */
const NEWER_FIELDS = ['dbSizeQuota', 'storageVersion', 'downgradeInfo', 'hash_revision']

/** Returns the answers by question. Members appear in them by their position in `addresses`. */
async function answersOf(addresses: string[], kill: (member: number) => unknown): Promise<Record<string, unknown>> {
  const clients = { json: addresses.map((each) => jsonClient(each)), grpc: addresses.map((each) => grpcClient(each)) }
  onTestFinished(() => [...clients.json, ...clients.grpc].forEach((client) => client.close()))
  const status = (member: number) => clients.json[member]!.call('status', {})
  const ids: string[] = await Promise.all([0, 1, 2].map(async (member) => (await status(member)).header.member_id))
  const answers: Record<string, unknown> = {}
  const terms = [0, 0, 0]

  const comparable = (name: string, value: never): unknown => {
    if (NEWER_FIELDS.includes(name)) return undefined
    if (name === 'members') return (value as { ID: string }[]).toSorted((a, b) => ids.indexOf(a.ID) - ids.indexOf(b.ID))
    if (name === 'clientURLs') return addresses.indexOf(String(value).replace('http://', ''))
    return ids.includes(value) ? `member ${ids.indexOf(value)}` : OWN_VALUES.test(name) ? 'set' : value
  }
  const ask = async (when: string, member: number, name: string, request = {}): Promise<void> => {
    for (const [protocol, all] of Object.entries(clients)) {
      const answer = await all[member]!.call(name, request)
      // etcd 3.5 sends no header here, although its proto file has one.
      if (name === 'alarm') delete answer.header
      answers[`${when}: ${name} at ${member} over ${protocol}`] = JSON.parse(
        JSON.stringify(answer, comparable as never),
      )
      if (answer.header === undefined) continue
      expect(Number(answer.header.raft_term)).toBeGreaterThanOrEqual(terms[member]!)
      terms[member] = Number(answer.header.raft_term)
    }
  }
  const askAll = async (when: string, members: number[]): Promise<void> => {
    const leader = members.at(-1)!
    await until(`member ${leader} to lead`, async () => {
      for (const member of members) await clients.grpc[member]!.call('moveLeader', { targetID: ids[leader] })
      return (await Promise.all(members.map(status))).every((each) => each.leader === ids[leader])
    })
    await clients.json[leader]!.call('put', { key: b64(when) })
    const before = Math.max(...terms)
    for (const member of members) for (const name of QUESTIONS) await ask(when, member, name)
    for (const member of members) expect(terms[member]).toBeGreaterThan(before)
    await ask(`${when}, at a follower`, members[0]!, 'moveLeader', { targetID: ids[members[0]!] })
    await ask(`${when}, to nobody`, leader, 'moveLeader', { targetID: '7' })
  }

  await askAll('healthy', [0, 1, 2])
  await kill(2)
  await askAll('one member down', [0, 1])
  await askAll('one member down, and another leader', [1, 0])
  await kill(0)
  await ask('two members down', 1, 'memberList')
  return answers
}

test('the Cluster and Maintenance services answer as in etcd while members are down', async ({ skip }) => {
  skip(program === undefined, NO_ETCD_35)
  const etcd = await startEtcd(3, { program })
  onTestFinished(etcd.close)
  const cluster = await startEmbedded({ listen: true, params: { failMs: 1_000 } })
  onTestFinished(() => cluster.close())
  const { servers } = (await cluster.connect()).clerk.configuration!
  const [ours, theirs] = await Promise.all([
    answersOf(
      servers.map(({ address }) => address),
      (member) => cluster.crash(servers[member]!.id),
    ),
    answersOf(etcd.addresses, (member) => process.kill(etcd.pids()[member]!, 'SIGKILL')),
  ])
  expect(ours).toEqual(theirs)
}, 120_000)
