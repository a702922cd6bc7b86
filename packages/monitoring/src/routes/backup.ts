// /backup: streams one group of this server as a backup file. With ?lost=list, lost values are listed in the file, and
// do not fail it. With ?history=none, the file has no key history. A trailer says if damage has cost it any.
import { pipeline } from 'node:stream/promises'
import { sendText, type ObservedServer, type Handler } from '@coppice/runtime/server'

/** `taken` is called when a complete backup has been sent. */
export function backupRoute(server: ObservedServer, taken: () => void): Handler<'/backup'> {
  return async ({ response, url, who }) => {
    const history = url.searchParams.get('history') ?? 'all'
    if (history !== 'all' && history !== 'none') return sendText(response, 'history must be all or none', 400)
    const backup = await server.backup!(who, {
      mayLackValues: url.searchParams.get('lost') === 'list',
      history,
      onHistoryLost: () => response.addTrailers({ 'coppice-history': 'damaged' }),
    })
    if ('status' in backup) return sendText(response, backup.words, backup.status)
    response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' })
    // If the stream fails partway, the backup file lacks its final block, so a reader can detect the truncation.
    await pipeline(backup, response)
    taken()
  }
}
