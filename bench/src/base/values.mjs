// Values that compress like the JSON that Kubernetes stores.
import { randomInt, randomUUID } from 'node:crypto'

/** Generating each value anew would take CPU time from the servers. A value recurs only after this many bytes. */
const POOL_BYTES = 8 * 2 ** 20
const WORDS = ['api', 'billing', 'cache', 'events', 'gateway', 'ledger', 'mail', 'orders', 'search', 'worker']

const word = () => WORDS[randomInt(WORDS.length)]

/** Returns a function that returns JSON documents of `bytes` bytes, or of the size of an empty one if that is more. */
export function jsonValues(bytes) {
  const pool = Array.from({ length: Math.ceil(POOL_BYTES / Math.max(bytes, 100)) }, () => Buffer.from(podOf(bytes)))
  let next = 0
  return () => pool[next++ % pool.length]
}

function podOf(bytes) {
  const pod = { uid: randomUUID(), containers: [], note: '' }
  let left = bytes - JSON.stringify(pod).length
  for (;;) {
    const container = newContainer()
    left -= JSON.stringify(container).length + 1
    if (left < 0) break
    pod.containers.push(container)
  }
  const length = Math.max(0, bytes - JSON.stringify(pod).length)
  return JSON.stringify({ ...pod, note: Array.from({ length }, word).join(' ').slice(0, length) })
}

function newContainer() {
  return {
    name: `${word()}-${word()}`,
    containerID: randomUUID(),
    image: `${word()}/${word()}:${randomInt(10)}.${randomInt(100)}`,
    ports: [{ containerPort: randomInt(1_024, 65_536), protocol: 'TCP' }],
    resources: { cpu: `${randomInt(2_000)}m`, memory: `${randomInt(4_096)}Mi` },
    startedAt: new Date(Date.now() - randomInt(2 ** 32)).toISOString(),
  }
}
