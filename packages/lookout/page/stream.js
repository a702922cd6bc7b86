// Looks at the cluster through the server that the page came from, and goes on at another one when that
// is gone.
const GONE_MS = 3_000
const ANSWER_MS = 1_500

/** `onLook` gets each look; `onLost` the words to show while there is none. */
export function follow(query, onLook, onLost) {
  let last
  let heardAt = performance.now()
  let asking = false
  const source = new EventSource(`page/look${query}`)
  source.addEventListener('message', ({ data }) => {
    heardAt = performance.now()
    last = JSON.parse(data)
    onLook(last)
  })
  const watch = async () => {
    if (asking || performance.now() - heardAt < GONE_MS) return
    const who = last?.from.id ?? 'The server of this page'
    onLost(`${who} does not answer. Looking for another server …`)
    asking = true
    // Below a proxy's path, the proxy chooses the server, and the servers' own addresses may be unreachable.
    const other = location.pathname === '/' ? await firstThatLives(last) : undefined
    asking = false
    if (performance.now() - heardAt < GONE_MS) return
    if (other !== undefined) location.replace(`${location.protocol}//${other}/${location.search}${location.hash}`)
    else onLost(`${who} does not answer, and no other server can be reached from here. Trying again …`)
  }
  setInterval(watch, 1_000)
  // A server that refuses ends the stream for good: it may want the password again.
  source.addEventListener('error', () => {
    if (source.readyState === EventSource.CLOSED) setTimeout(() => location.reload(), GONE_MS)
  })
}

/** The address of a server that answers now, of those that answered last. */
async function firstThatLives(look) {
  const others = (look?.servers ?? []).filter(({ id, address, silence }) => {
    return silence === null && id !== look.from.id && address !== location.host
  })
  const answers = others.map(async ({ address }) => {
    // What it says cannot be read from here; that it answers is enough.
    await fetch(`${location.protocol}//${address}/livez`, { mode: 'no-cors', signal: AbortSignal.timeout(ANSWER_MS) })
    return address
  })
  return Promise.any(answers).catch(() => undefined)
}
