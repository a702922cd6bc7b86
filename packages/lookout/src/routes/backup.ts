// /backup: all that this server stores, as a file from which a new cluster can be begun. It leaves no
// faster than callers of the server can bear, nor than whoever asked takes it.
import { pipeline } from 'node:stream/promises'
import { monotonicMs, setTimeout } from '@coppice/runtime'
import type { ServerToLookAt } from '../server-to-look-at.js'
import { sendText, type Route } from '../route.js'

/** A GiB in 2 minutes: callers of the servers on this machine hardly notice. */
const BYTES_PER_MS = 8 * 1024

/** `taken` is called when somebody has got a whole one. */
export function backupRoute(server: ServerToLookAt, taken: () => void): Route {
  return {
    for: 'readers',
    audit: 'backup.download',
    answer: async ({ response, who }) => {
      const backup = await server.backup?.(who)
      if (backup === undefined) return sendText(response, `${server.id} keeps no state of a group`, 404)
      if ('status' in backup) return sendText(response, backup.words, backup.status)
      response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' })
      // One that ends early lacks its last block: whoever reads it sees that.
      await pipeline(paced(backup), response)
      taken()
    },
  }
}

async function* paced(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let nextAt = monotonicMs()
  for await (const part of parts) {
    yield part
    const now = monotonicMs()
    // After a pause nothing is made up for.
    nextAt = Math.max(nextAt, now) + part.length / BYTES_PER_MS
    if (nextAt - now >= 1) await new Promise<void>((resolve) => setTimeout(resolve, nextAt - now))
  }
}
