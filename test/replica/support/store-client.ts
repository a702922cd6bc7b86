// Runs the key-value store on replica cores, and sends it batches of encoded operations and queries.
import { NEWEST_PROTOCOL, readU32, type ReplicaToClient } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { packed } from './clerk.ts'
import type { CounterMachine } from './counter-machine.ts'
import { startCluster, type Setup } from './setup.ts'

const CONNECTION = 1

/** The store of a program whose newest version is `version`, so that its group logs by those rules. It begins at `first`. */
export function storeUpTo(version?: string, first?: string): KvMachine {
  const machine = new KvMachine(nodeBytes)
  const newest = version ?? machine.versions.at(-1)!
  const versions = machine.versions.slice(0, machine.versions.indexOf(newest) + 1)
  machine.use(first ?? newest)
  return Object.defineProperty(machine, 'versions', { value: versions })
}

export class StoreClient {
  readonly setup: Setup
  /** The messages from the replicas that have not been consumed yet. */
  readonly received: ReplicaToClient[] = []
  #nextId = 1
  #nextReadId = 1

  constructor(options: Parameters<typeof startCluster>[0] = {}, version?: string) {
    const makeMachine = (): CounterMachine => storeUpTo(version) as unknown as CounterMachine
    this.setup = startCluster({ ...options, makeMachine, digest: makeMachine().digest })
    this.setup.c.onClient = (_server, _connection, message) => void this.received.push(message)
  }

  /** Messages have random delays, and so may overtake each other, unless they arrive 'at once'. */
  send(operations: readonly Uint8Array[], arrival?: 'at once'): void {
    const { c, clerk } = this.setup
    const ids = { firstRequestId: this.#nextId, firstIncomplete: this.#nextId, count: operations.length }
    this.#nextId += operations.length
    const message = { kind: 'requests', clerkId: clerk.clerkId, ...ids, ops: packed(operations) } as const
    if (arrival === undefined) c.client('a', CONNECTION, message)
    else c.input('a', { kind: 'client', connection: CONNECTION, version: NEWEST_PROTOCOL, message })
  }

  ask(queries: readonly Uint8Array[], server = 'a'): void {
    const ids = { firstReadId: this.#nextReadId, count: queries.length }
    this.#nextReadId += queries.length
    this.setup.c.client(server, CONNECTION, {
      kind: 'reads',
      ...ids,
      minEpoch: 0,
      minIndex: 0,
      stale: false,
      ops: packed(queries),
    })
  }

  /** Waits for this many replies or answers, and returns them in the order of their arrival. Throws at a refusal. */
  replies(count: number): Uint8Array[] {
    const replies: Uint8Array[] = []
    while (replies.length < count) {
      if (!this.setup.c.run(60_000, () => this.received.length > 0)) throw new Error('no reply has arrived')
      const message = this.received.shift()!
      if (message.kind !== 'replies' && message.kind !== 'readReplies') throw new Error(JSON.stringify(message))
      const { buffer, start, end } = message.replies
      for (let at = start; at < end; at += replies.at(-1)!.length) {
        at += message.kind === 'replies' ? 5 : 8
        replies.push(buffer.subarray(at, at + readU32(buffer, at - 4)))
      }
    }
    return replies
  }

  submit(operations: readonly Uint8Array[]): Uint8Array[] {
    this.send(operations)
    return this.replies(operations.length)
  }

  read(queries: readonly Uint8Array[], server = 'a'): Uint8Array[] {
    this.ask(queries, server)
    return this.replies(queries.length)
  }
}
