// Receives updates from the server of this page, and switches to another server when that one
// fails.
const GONE_MS = 3_000
const ANSWER_MS = 1_500

/** `onLook` receives each update, and `onLost` a message to show while there are none. */
export function follow(query, onLook, onLost) {
  let last
  let lastContactAt = performance.now()
  let asking = false
  const source = new EventSource(`page/look${query}`)
  source.addEventListener('message', ({ data }) => {
    lastContactAt = performance.now()
    last = JSON.parse(data)
    onLook(last)
  })
  const watch = async () => {
    if (asking || performance.now() - lastContactAt < GONE_MS) return
    const who = last?.from.id ?? 'The server of this page'
    onLost(`${who} does not answer. Looking for another server …`)
    asking = true
    // Below a proxy's path, the proxy chooses the server, and the servers' own addresses may be unreachable.
    const other = location.pathname === '/' ? await firstThatLives(last) : undefined
    asking = false
    if (performance.now() - lastContactAt < GONE_MS) return
    if (other !== undefined) location.replace(`${location.protocol}//${other}/${location.search}${location.hash}`)
    else onLost(`${who} does not answer, and no other server can be reached from here. Trying again …`)
  }
  setInterval(watch, 1_000)
  // A rejected request closes the stream permanently. Reloading lets the browser ask for the password again.
  source.addEventListener('error', () => {
    if (source.readyState === EventSource.CLOSED) setTimeout(() => location.reload(), GONE_MS)
  })
}

/** The address of another server that was up in the last update and responds now. */
async function firstThatLives(look) {
  const others = (look?.servers ?? []).filter(({ id, address, silence }) => {
    return silence === null && id !== look.from.id && address !== location.host
  })
  const answers = others.map(async ({ address }) => {
    // The response is opaque to this origin, but its arrival is enough.
    await fetch(`${location.protocol}//${address}/livez`, { mode: 'no-cors', signal: AbortSignal.timeout(ANSWER_MS) })
    return address
  })
  return Promise.any(answers).catch(() => undefined)
}
