// /backup: streams one group of this server as a backup file. With ?lost=list, lost values are listed in the file, and
// do not fail it.
import { pipeline } from 'node:stream/promises'
import type { ObservedServer } from '../observed-server.js'
import { sendText, type Route } from '../http/route.js'

/** `taken` is called when a complete backup has been sent. */
export function backupRoute(server: ObservedServer, taken: () => void): Route {
  return {
    for: 'readers',
    isStream: true,
    audit: 'backup.download',
    answer: async ({ response, url, who }) => {
      const backup = await server.backup?.(who, { mayLackValues: url.searchParams.get('lost') === 'list' })
      if (backup === undefined)
        return sendText(response, `${server.id} is not a replica, so it has no data to back up`, 404)
      if ('status' in backup) return sendText(response, backup.words, backup.status)
      response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' })
      // If the stream fails partway, the backup file lacks its final block, so a reader can detect the truncation.
      await pipeline(backup, response)
      taken()
    },
  }
}
