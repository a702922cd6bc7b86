// The calls that clients which adopt every URL of the member list make at a standby's endpoint. Each check returns its differences from
// etcd's behaviour.
import { randomUUID } from 'node:crypto'
import { Etcd3 } from 'etcd3'
import { until } from '../../kit/index.mjs'
import { startEtcd } from '../../kit/servers.mjs'
import { compareWithEtcd } from './differential.mjs'

/** Compares random requests with a new etcd. Every read is serializable, so that the standby may answer it. */
export async function compareSerializable(program, connect, address, requests) {
  const server = await startEtcd(1, { program })
  const [etcd, standby] = [connect(server.addresses[0]), connect(address)]
  const call = (name, request) => standby.call(name, name === 'range' ? serializable(request) : withSteps(request))
  try {
    const outcome = await compareWithEtcd({ etcd, replicas: [{ ...standby, call }], firstSeed: 1, requests })
    return outcome.differences.map((each) => JSON.stringify(each))
  } finally {
    for (const client of [etcd, standby]) client.close()
    await server.close()
  }
}

const serializable = (range) => ({ ...range, serializable: true })

function withSteps(request) {
  if (request.success === undefined) return request
  const mark = (step) => (step.request_range ? { request_range: serializable(step.request_range) } : step)
  return { ...request, success: request.success.map(mark), failure: request.failure.map(mark) }
}

/** Runs the recipes of the npm package etcd3 at `standby`, while another client writes at `member`. */
export async function runEtcd3Calls({ member, standby }, rounds) {
  const [near, far] = [member, standby].map(
    (hosts) => new Etcd3({ hosts, grpcOptions: { 'grpc.enable_http_proxy': 0 } }),
  )
  let isDone = false
  const writing = (async () => {
    while (!isDone) await near.put('other').value('x')
  })()
  const differences = []
  try {
    for (const [name, recipe] of Object.entries(RECIPES))
      for (let round = 0; round < rounds; round++) {
        const difference = await recipe(far, near, `${name}/${randomUUID()}`).catch(({ message }) => message)
        if (difference !== undefined) differences.push(`${name}: ${difference}`)
      }
  } finally {
    isDone = true
    await writing
    for (const client of [near, far]) client.close()
  }
  return [...new Set(differences)]
}

const unless = (isRight, difference) => (isRight ? undefined : difference)

const RECIPES = {
  /** The first read is linearizable, and the second one serializable at the revision of the first. */
  async transaction(far, _near, key) {
    await far.stm().transact(async (tx) => {
      const [a, b] = [await tx.get(`${key}/a`).number(), await tx.get(`${key}/b`).number()]
      await Promise.all([tx.put(`${key}/a`).value(a - 1), tx.put(`${key}/b`).value(b + 1)])
    })
    return unless((await far.get(`${key}/b`).number()) === 1, 'its write is missing')
  },
  async ownWrite(far, _near, key) {
    await far.put(key).value('new')
    const { kvs } = await far.kv.range({ key: Buffer.from(key), serializable: true })
    return unless(kvs.length === 1, 'a serializable read lacks it')
  },
  async newWatch(far, near, key) {
    await near.put(key).value('before')
    const watcher = await far.watch().key(key).create()
    const first = await firstPut(watcher, () => near.put(key).value('after').exec())
    return unless(first === 'after', `its first event is ${first}`)
  },
  async listAndWatch(far, near, key) {
    await near.put(key).value('listed')
    const { header } = await far.getAll().prefix(key).exec()
    const watcher = await far
      .watch()
      .prefix(key)
      .startRevision(String(Number(header.revision) + 1))
      .create()
    const first = await firstPut(watcher, () => near.put(key).value('watched').exec())
    return unless(first === 'watched', `its first event is ${first}`)
  },
  async election(far, near, key) {
    const first = near.election(key, 600).campaign('first')
    await first.wait()
    const second = far.election(key, 600).campaign('second')
    let isElected = false
    second.on('elected', () => (isElected = true))
    await until('two candidates', async () => (await near.getAll().prefix(`election/${key}/`).count()) === 2)
    await first.resign()
    await until('the second leader', () => isElected).finally(() => second.resign())
  },
}

async function firstPut(watcher, write) {
  let first
  watcher.on('put', ({ value }) => (first ??= String(value)))
  await write()
  return until('an event', () => first, 20_000).finally(() => watcher.cancel())
}
