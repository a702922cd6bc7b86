// One member of the fleet, through the native client.
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeKeepAlive } from '../../../packages/vkv/src/core/wire/operations/session-operations.ts'

export async function nativeClient({ url, token, suspend, library }, { key, ttlSeconds, prefix, onEvent }) {
  const { connect } = await import(library)
  // The URL names all three config servers, as that of the install guide does.
  const db = await connect(url, { token, timeout: '60s', ...(suspend && { suspend }) })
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
