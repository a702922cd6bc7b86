// /backup: streams one group of this server as a backup file. The rate is limited, to protect the server's clients.
import { pipeline } from 'node:stream/promises'
import { monotonicMs, setTimeout } from '@coppice/runtime'
import type { ObservedServer } from '../observed-server.js'
import { sendText, type Route } from '../http/route.js'

/** The maximum rate at which a backup is sent, in bytes per ms. This is about 1 GiB in two minutes. */
const BYTES_PER_MS = 8 * 1024

/** `taken` is called when a complete backup has been sent. */
export function backupRoute(server: ObservedServer, taken: () => void): Route {
  return {
    for: 'readers',
    isStream: true,
    audit: 'backup.download',
    answer: async ({ response, who }) => {
      const backup = await server.backup?.(who)
      if (backup === undefined)
        return sendText(response, `${server.id} is not a replica, so it has no data to back up`, 404)
      if ('status' in backup) return sendText(response, backup.words, backup.status)
      response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' })
      // If the stream fails partway, the backup file lacks its final block, so a reader can detect the truncation.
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
    // Count from the current time if the schedule has fallen behind, so that a pause does not allow a later burst.
    nextAt = Math.max(nextAt, now) + part.length / BYTES_PER_MS
    if (nextAt - now >= 1) await new Promise<void>((resolve) => setTimeout(resolve, nextAt - now))
  }
}
