// The real state machine and the real client, connected directly. It can lose requests and answers, and
// can be restored from a backup.
import type { ClerkLike } from '@coppice/clerk/core'
import { type MergeStore, type MergeType, parseType } from '@coppice/mergeable'
import { CoppiceError } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { type Mergeable, textKv } from '@coppice/vkv/core'
import { seeded } from '../../kit/random.mjs'
import { DrivenMachine } from '../../vkv/support/machine-help.ts'
import { Device } from './device.ts'

export class DirectStore {
  driven: DrivenMachine
  clusterId = 'first'
  /** The bytes of all requests and replies. */
  bytes = 0
  /** Decides what happens to each call. */
  fault: () => 'lost' | 'answerLost' | undefined = () => undefined
  /** Called after each operation. */
  onApplied: () => void = () => undefined
  readonly kv

  constructor(version?: string, own: readonly Mergeable[] = []) {
    this.driven = new DrivenMachine(own, 0)
    if (version !== undefined) this.driven.machine.use(version)
    const newest = version === undefined ? undefined : new DrivenMachine(own, 0).machine
    const call = async (request: Uint8Array, answer: () => Uint8Array) => {
      const fault = this.fault()
      const reply = fault === 'lost' ? undefined : answer()
      if (fault !== undefined) throw new CoppiceError('no answer', { code: 'UNAVAILABLE', outcome: 'unknown' })
      this.bytes += request.length + reply!.length
      return reply!
    }
    const clusterId = () => this.clusterId
    const clerk = {
      // Pauses take no time.
      clock: { now: () => 0, after: (_: number, run: () => void) => (queueMicrotask(run), () => undefined) },
      random: seeded(1),
      timeoutMs: 600_000,
      now: () => 0,
      get configuration() {
        return { clusterId: clusterId() }
      },
      submit: (operation: Uint8Array) =>
        call(operation, () => {
          const { machine } = this.driven
          const problem = machine.validateOperation(operation, 0, operation.length)
          if (problem !== undefined) {
            // A real group switches before it admits anything. Here, what only the newest version accepts waits for that.
            // Senders never wait: the client repeats their merge without them.
            const unsupported =
              machine.needsNewer(operation, 0, operation.length) ||
              (newest !== undefined &&
                !problem.includes('a sender needs') &&
                newest.validateOperation(operation, 0, operation.length) === undefined)
            throw new CoppiceError(problem, { code: 'INVALID_ARGUMENT', outcome: 'not-applied', unsupported })
          }
          const reply = this.driven.force(operation)
          this.driven.past.length = this.driven.changes.length = 0
          this.onApplied()
          return reply
        }),
      read: (query: Uint8Array) => call(query, () => this.driven.read(query).reply),
    }
    this.kv = textKv(clerk as unknown as ClerkLike, { text: nodeText }) satisfies MergeStore['kv']
  }

  /** Returns a function that restores the present state, under another cluster id if one is given. */
  backup(): (clusterId?: string) => void {
    const saved = this.driven.reloaded(undefined, 0)
    return (clusterId = this.clusterId) => {
      this.driven = saved.reloaded(undefined, 0)
      this.clusterId = clusterId
    }
  }

  /** The stored text of a key. */
  text(key: string): string | undefined {
    const { keys } = this.driven.machine
    const name = Buffer.from(key)
    const handle = keys.find(name, 0, name.length)
    return handle === 0 ? undefined : Buffer.from(keys.valueOf(handle)).toString()
  }

  /** The view of a key with all fields that the store has. */
  async view(key: string): Promise<unknown> {
    const stored = await this.kv.getMergeable(key)
    if (stored === undefined) return undefined
    const type = parseType(stored.type)
    return type.view(type.fromJson(JSON.parse(stored.value)))
  }
}

/** Two devices with a copy of `key` each. Both have the result of `first`, if it is given. */
export async function twoCopies<V, View, Draft>(type: MergeType<V, View, Draft>, first?: (draft: Draft) => void) {
  const store = new DirectStore()
  const devices = [new Device(store), new Device(store)]
  const ada = await (await devices[0]!.open()).open('key', type)
  const bob = await (await devices[1]!.open()).open('key', type)
  if (first !== undefined) ada.edit(first)
  await ada.sync()
  await bob.pull()
  return { store, devices, ada, bob }
}
