// Spreads a fleet over client processes, and calls the commands of client-process.mjs in them.
import { nextMessage, startScript } from '../base/script.ts'

/** With more, the reconnections after a fault would queue in the clients' own event loop. */
const CLIENTS_PER_PROCESS = 2_500

/** The publisher and the killed clients connect with `otherAccess`. */
export async function startFleet(atEnd, access, clients, otherAccess = access) {
  const processes = Math.ceil(clients / CLIENTS_PER_PROCESS)
  const start = async (ids, role) => {
    const child = startScript(atEnd, new URL('./client-process.mjs', import.meta.url))
    await nextMessage(child)
    await ask(child, 'connect', role === 'member' ? access : otherAccess, ids, role)
    return child
  }
  const ids = Array.from({ length: clients }, (_, i) => i + 1)
  const publisher = await start([clients + 1], 'publisher')
  const shares = Array.from({ length: processes }, (_, i) => ids.filter((id) => id % processes === i))
  const children = await Promise.all(shares.map((share) => start(share, 'member')))
  return {
    processes,
    /** Resolves with the results of all processes, concatenated. */
    all: async (...command) => (await Promise.all(children.map((child) => ask(child, ...command)))).flat(),
    /** One further client, whose process the fleet does not delay. */
    publisher: (...command) => ask(publisher, ...command),
    /** Connects further clients, and kills their process. */
    async addKilled(count) {
      const child = await start(
        Array.from({ length: count }, (_, i) => clients + 2 + i),
        'killed',
      )
      child.kill('SIGKILL')
    },
    stop: () => [publisher, ...children].forEach((child) => child.kill('SIGKILL')),
  }
}

/** The last command of each process. A reply does not name its command, so a process gets one at a time. */
const lastOf = new WeakMap()

function ask(child, ...command) {
  const reply = Promise.resolve(lastOf.get(child)).then(() => {
    child.send(command)
    return nextMessage(child)
  })
  lastOf.set(child, reply)
  return reply
}
