// One member of the fleet, through the native client.
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeKeepAlive } from '../../../packages/vkv/dist/core/wire/session-operations.js'

export async function nativeClient(
  { url, token, suspend, library = '@coppice/vkv' },
  { id, key, ttlSeconds, prefix, onEvent },
) {
  const { connect } = await import(library)
  // One address, as with a DNS name. With three, a new client makes nine connections instead of four.
  const ownUrl = url.replace(/(?<=[/@])[\d.:,]+(?=$|[/?#])/, (all) => all.split(',')[id % 3])
  const db = await connect(ownUrl, { token, timeout: '60s', ...(suspend && { suspend }) })
  const session = await db.session({ ttl: 1_000 * ttlSeconds })
  await db.kv.put(key, 'x'.repeat(200), { session })
  const watch = db.kv.watch(prefix)
  await watch.ready
  const follow = async () => {
    for await (const event of watch) if (event.type === 'put') onEvent(event.value, event.version)
  }
  void follow()
  return {
    // A session renews itself. The same operation is sent here, so that the benchmark sets the rate.
    renew: () => db.clerk.submit(encodeKeepAlive([session.id]), { renewal: true, periodic: true }),
    async isHeld() {
      while (session.state === 'suspended') await sleep(500)
      return !session.signal.aborted
    },
    put: (name, value) => db.kv.put(name, value),
    get: (name) => db.kv.get(name),
    count: (start) => db.kv.count({ prefix: start }),
  }
}
