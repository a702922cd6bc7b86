// Finds free ports on loopback, below the range of ephemeral ports, so that a restarted server finds its port still
// free.
import { createServer } from 'node:net'

const LOWEST = 20_000
const HIGHEST = 32_000
let next = LOWEST + Math.floor(Math.random() * (HIGHEST - LOWEST))

export async function freeAddress(host = '127.0.0.1') {
  for (;;) {
    next = next + 1 > HIGHEST ? LOWEST : next + 1
    const port = next
    if (await isFree(host, port)) return `${host}:${port}`
  }
}

function isFree(host, port) {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)))
  })
}
