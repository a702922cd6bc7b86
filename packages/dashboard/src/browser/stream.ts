// Receives updates from the server of this page, and switches to another server when that one fails.
import type { ClusterUpdate } from './api/cluster-api.ts'
import { hasUnsavedEdits } from './keys/key-panel.ts'
import { get, urlOf, type RequestError } from './base/requests.ts'

const GONE_MS = 3_000
const ANSWER_MS = 1_500

/** `onUpdate` receives each update, and `onLost` a message to show while there are none. */
export function follow(onUpdate: (update: ClusterUpdate) => void, onLost: (message: string) => void): void {
  let last: ClusterUpdate | undefined
  let lastContactAt = performance.now()
  const isLost = (): boolean => performance.now() - lastContactAt >= GONE_MS
  const connect = (): EventSource => {
    const opened = new EventSource(urlOf('page/look'))
    opened.addEventListener('message', ({ data }) => {
      lastContactAt = performance.now()
      last = JSON.parse(data) as ClusterUpdate
      onUpdate(last)
    })
    return opened
  }
  let source = connect()
  const watch = async (): Promise<void> => {
    // The browser gives up after any error status, such as a proxy's 502. Reloading the page would discard an edit.
    if (isLost() && source.readyState === EventSource.CLOSED) {
      const failure = await get('status').then(
        () => undefined,
        (error: RequestError) => error,
      )
      if (failure?.status === 401 || failure?.status === 403)
        return onLost('Your token is no longer accepted. Reload the page to enter another.')
      if (failure === undefined) source = connect()
    }
    if (isLost()) {
      onLost(`${last?.from.id ?? 'The server of this page'} does not answer. Trying again …`)
      const other = last !== undefined && isDirect(last) ? await firstThatLives(last) : undefined
      if (other !== undefined && isLost() && !hasUnsavedEdits())
        return location.replace(`${location.protocol}//${other}/${location.search}${location.hash}`)
    }
    window.setTimeout(watch, 1_000)
  }
  void watch()
}

/** Whether the page comes from a server's own port. A proxy chooses the server itself. */
function isDirect({ servers }: ClusterUpdate): boolean {
  return location.pathname === '/' && servers.some(({ address }) => address.endsWith(`:${location.port}`))
}

/** The address of another server that was up in the last update and responds now. */
async function firstThatLives({ servers, from }: ClusterUpdate): Promise<string | undefined> {
  const others = servers.filter(
    ({ id, address, silence }) => silence === null && id !== from.id && address !== location.host,
  )
  const answers = others.map(async ({ address }) => {
    // The response is opaque to this origin, but its arrival is enough.
    await fetch(`${location.protocol}//${address}/livez`, { mode: 'no-cors', signal: AbortSignal.timeout(ANSWER_MS) })
    return address
  })
  return Promise.any(answers).catch(() => undefined)
}
