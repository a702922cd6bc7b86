// A user-defined machine (../shop.mjs), beside the plain calls of the store and beside plain JavaScript.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { together } from '../../base/calls.mjs'
import { coppice, db, freshName, groupDb, lazy, load, settings } from '../context.mjs'
import { listOf, userOf } from './data.mjs'
import { inProcess, onCoppice } from './peers.mjs'

/** A prime, so that the changed entries are spread over the state. */
const STRIDE = 7_919

const shop = lazy(async () => {
  await coppice('group', 'create', 'shop', '--machine', join(settings.app, 'machines/shop.mjs'))
  return (await groupDb('shop')).machine((await load('./machines/shop.mjs')).shop)
})

const largeShop = lazy(async () => {
  const client = await shop()
  for (let start = 0; start < settings.keys; start += 1_000) await client.fill({ start, end: start + 1_000 })
  assert.equal(await client.size(), settings.keys)
  return client
})

const plainPut = onCoppice('a put', async () => {
  const kv = (await db()).kv.prefix(freshName()).json()
  return (n) => kv.put(`k${n % 256}`, userOf(n))
})

const plainGet = onCoppice('a get', async () => {
  const kv = (await db()).kv.prefix(freshName()).json()
  await together(256, (n) => kv.put(`k${n}`, userOf(n)))
  return (n) => kv.get(`k${n % 256}`)
})

const plainScan = inProcess('plain JavaScript', () => {
  const users = new Map(listOf(settings.keys, (id) => [id, userOf(id)]))
  return () => {
    let sum = 0
    for (const user of users.values()) sum += user.visits
    return sum
  }
})

const small = (suffix, callers) => [
  {
    name: `a command${suffix}`,
    callers,
    async ours() {
      const client = await shop()
      return (id) => client.put({ id })
    },
    peer: plainPut,
  },
  {
    name: `a query${suffix}`,
    callers,
    async ours() {
      const client = await shop()
      await together(256, (id) => client.put({ id }))
      return (id) => client.get({ id })
    },
    peer: plainGet,
  },
]

const large = (name, callers, peer, operation, prepare) => ({
  name: `a large state: ${name}`,
  callers,
  async ours() {
    const client = await largeShop()
    await prepare?.(client)
    return (n) => operation(client, n)
  },
  peer,
})

export const machine = [
  ...small('', 64),
  ...small(', alone', 1),
  large('change an entry of a Map', 64, plainPut, (client, n) => client.visit({ id: (n * STRIDE) % settings.keys })),
  large('replace a field of an object', 64, plainPut, (client, n) => client.rename({ from: n, to: n + settings.keys })),
  large('shift and push an array', 64, plainPut, (client) => client.rotate()),
  large('a query scans it', 1, plainScan, (client) => client.visits()),
  large('a command scans it', 1, plainScan, (client) => client.audit()),
  // This row comes last, because the byte array stays in the state.
  large(
    'a query scans it, beside a byte array',
    1,
    plainScan,
    (client) => client.visits(),
    (client) => client.addLogo(),
  ),
]
