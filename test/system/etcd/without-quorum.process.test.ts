// The calls that a member's etcd API still answers while the other members are paused.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

let cluster: Cluster
beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
})
afterAll(() => cluster?.stop())

const post = ({ address }: Host, path: string, body: object): Promise<Response> =>
  fetch(`http://${address}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })

/** Returns the first event or the cancellation of a watch. */
async function watchFrom(member: Host, revision: number): Promise<object> {
  const { body } = await post(member, 'watch', { create_request: { key: btoa('k'), start_revision: revision } })
  let text = ''
  for await (const part of body!.pipeThrough(new TextDecoderStream())) {
    text += part
    const [, second] = text.split('\n').slice(0, -1)
    if (second !== undefined) return JSON.parse(second).result
  }
  throw new Error(`the stream has ended after: ${text}`)
}

test('a watch from a past revision is served or canceled by one member alone', async () => {
  const [member, ...others] = cluster.replicas as [Host, Host, Host]
  const revisions: number[] = []
  for (const value of 'abc') {
    const reply = await post(others[0], 'kv/put', { key: btoa('k'), value: btoa(value) })
    revisions.push(Number(((await reply.json()) as { header: { revision: string } }).header.revision))
  }
  const [first, second] = revisions as [number, number]
  await post(others[0], 'kv/compaction', { revision: second })
  // Without leases, every linearizable read needs the other members.
  expect(await cluster.admin.setLeaseReads(false, 'off')).toMatchObject({ ok: true })
  await cluster.whole()
  await until('a ready member', async () => (await fetch(`http://${member.address}/readyz`)).ok)
  for (const other of others) other.signal('SIGSTOP')
  onTestFinished(() => others.forEach((other) => other.signal('SIGCONT')))

  expect(await watchFrom(member, first)).toMatchObject({ canceled: true, compact_revision: String(second) })
  expect(await watchFrom(member, second)).toHaveProperty('events.0.kv.value', btoa('b'))
})
