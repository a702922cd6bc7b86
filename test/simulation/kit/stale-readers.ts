// A client that sends stale reads and a watch to one replica, whatever its role. The oracle judges the answers.
import { WATCH_WINDOW_BYTES } from '@coppice/protocol'
import { type Cluster, type ReplicaHost, type Link, opsOf } from '@coppice/sim/internal/kit'
import { encodeGet, STREAM_KEYS } from '@coppice/vkv/core'

const EVERY_MS = 25
/** The first key of the workload. */
const KEY = Uint8Array.from('r0', (letter) => letter.charCodeAt(0))

/** Runs until all faults have healed. Returns a live count of the answers. */
export function readStale(cluster: Cluster, replica: ReplicaHost): { readonly answered: number } {
  const client = cluster.newClient(`stale-reader-of-${replica.id}`)
  const counts = { answered: 0 }
  let link: Link | undefined
  let isWatching = false
  let id = 0
  const connect = (): Link => {
    const dialed = client.dial(replica.address)
    isWatching = false
    dialed.onClose = () => (link = undefined)
    dialed.onMessage = ({ kind }) => {
      if (kind === 'readReplies') counts.answered++
      if (kind === 'watchEnd') isWatching = false
    }
    return dialed
  }
  const read = (): void => {
    if (cluster.healed) return link?.close()
    link ??= connect()
    const watch = { stream: STREAM_KEYS, exact: true, topic: KEY, from: 0, credit: WATCH_WINDOW_BYTES }
    if (!isWatching) link.send({ kind: 'watch', watchId: ++id, ...watch })
    isWatching = true
    const ops = opsOf(encodeGet(KEY))
    link.send({ kind: 'reads', firstReadId: ++id, minEpoch: 0, minIndex: 0, stale: true, count: 1, ops })
    client.clock.after(EVERY_MS, read)
  }
  client.run(read)
  return counts
}
