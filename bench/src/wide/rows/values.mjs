// Gets and puts of JSON and of typed values.
import { together } from '../../base/calls.mjs'
import { db, freshName, ioredis, load } from '../context.mjs'
import { HOUR_MS, LARGE, listOf, SMALL } from './data.mjs'
import { onRedis } from './peers.mjs'

const DATED = { ...SMALL, created: new Date('2024-01-01') }

/** The peer needs `z.coerce.date()`, because JSON has no dates. */
async function schemas(isPeer) {
  const { z } = await load('zod')
  const small = z.object({
    id: z.number(),
    name: z.string(),
    email: z.string(),
    roles: z.array(z.string()),
    visits: z.number(),
    active: z.boolean(),
  })
  const dated = small.extend({ created: isPeer ? z.coerce.date() : z.date() })
  return {
    small,
    dated,
    large: z.object({ visits: z.number(), users: z.array(small) }),
    manyDated: z.object({ users: z.array(dated) }),
  }
}

/** Without the name of a schema, the value is plain JSON. */
function getAndPut(name, callers, value, schemaName) {
  const keys = 4 * callers
  const peerName = schemaName === undefined ? 'ioredis' : 'zod with ioredis'
  const view = async () => {
    const kv = (await db()).kv.prefix(freshName())
    return schemaName === undefined ? kv.json() : kv.typed((await schemas(false))[schemaName])
  }
  const peer = async () => {
    const schema = (await schemas(true))[schemaName]
    return { redis: await ioredis(), prefix: freshName(), check: (data) => (schema ? schema.parse(data) : data) }
  }
  const get = {
    name: `${name}, get`,
    callers,
    async ours() {
      const kv = await view()
      await together(keys, (n) => kv.put(`k${n}`, value))
      return (n) => kv.get(`k${n % keys}`)
    },
    peer: onRedis(peerName, async () => {
      const { redis, prefix, check } = await peer()
      await together(keys, (n) => redis.set(prefix + n, JSON.stringify(value)))
      return async (n) => check(JSON.parse(await redis.get(prefix + (n % keys))))
    }),
  }
  const put = {
    name: `${name}, put`,
    callers,
    async ours() {
      const kv = await view()
      return (n) => kv.put(`k${n % keys}`, value)
    },
    peer: onRedis(peerName, async () => {
      const { redis, prefix, check } = await peer()
      return (n) => redis.set(prefix + (n % keys), JSON.stringify(check(value)))
    }),
  }
  return [get, put]
}

export const values = [
  ...getAndPut('JSON', 64, SMALL),
  ...getAndPut('JSON of 100 KB', 8, LARGE),
  ...getAndPut('typed', 64, SMALL, 'small'),
  ...getAndPut('typed of 100 KB', 8, LARGE, 'large'),
  ...getAndPut('typed with a Date', 64, DATED, 'dated'),
  ...getAndPut('typed of 100 KB with Dates', 8, { users: listOf(700, () => ({ ...DATED })) }, 'manyDated'),
  {
    name: 'JSON, put with a ttl',
    callers: 64,
    async ours() {
      const kv = (await db()).kv.prefix(freshName()).json()
      return (n) => kv.put(`k${n % 10_000}`, SMALL, { ttl: '1h' })
    },
    peer: onRedis('ioredis', async () => {
      const [redis, prefix] = [await ioredis(), freshName()]
      return (n) => redis.set(prefix + (n % 10_000), JSON.stringify(SMALL), 'PX', HOUR_MS)
    }),
  },
]
