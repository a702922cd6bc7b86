// Sends puts to the KV store, or equivalent commands to the state machine.
import { connect } from '@coppice/vkv'
import { shelf } from './shelf.ts'

export { micros, startProfile, stopProfile } from './self.ts'

export interface Work {
  readonly kind: 'put' | 'command'
  readonly callers: number
  readonly ms: number
}
export interface Done {
  readonly operations: number
  readonly perSecond: number
}

const VALUE = 'v'.repeat(100)
const KEYS = Array.from({ length: 10_000 }, (_, i) => `user${String(i).padStart(8, '0')}`)

let operationOf: Readonly<Record<Work['kind'], (key: string) => Promise<unknown>>>

/** `group` hosts the state machine. The KV store is the cluster's first group. */
export async function open(url: string, group: string): Promise<void> {
  const [store, machine] = await Promise.all([connect(url), connect(url, { group })])
  const calls = machine.machine(shelf)
  operationOf = { put: (key) => store.kv.put(key, VALUE), command: (key) => calls.put({ key, value: VALUE }) }
}

export async function work({ kind, callers, ms }: Work): Promise<Done> {
  const one = operationOf[kind]
  const begun = performance.now()
  let operations = 0
  const caller = async (_: unknown, first: number): Promise<void> => {
    for (let i = first; performance.now() - begun < ms; i += callers) {
      await one(KEYS[i % KEYS.length]!)
      operations++
    }
  }
  await Promise.all(Array.from({ length: callers }, caller))
  return { operations, perSecond: (operations * 1_000) / (performance.now() - begun) }
}
