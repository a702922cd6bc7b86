// The writes to one group: makes them, reads them back, and follows them on the disks.
import { Clerk } from '@coppice/clerk/core'
import { CoppiceError } from '@coppice/protocol'
import type { StoreContent } from '@coppice/sim/internal/kit'
import { check } from '@coppice/sim/internal/kit'
import { decodeGetReply, decodeWriteReply, encodeDelete, encodeGet, encodePut } from '@coppice/vkv/core'
import type { Condition } from './condition.ts'
import { heldBy } from './evidence.ts'
import type { Fleet } from './fleet.ts'
import type { SupervisedHost } from './supervised-host.ts'

/** The second write lets the backups know that the first one is committed. */
const WRITES_PER_PROBE = 2
/** A group refuses puts until it has replaced its full members. */
const RETRY_MS = 250

export class Writes {
  readonly group: string
  /** Each write has a key of its own, which is also its value. */
  readonly acknowledged: string[] = []
  /** The acknowledged writes that the group lacked when it last served. */
  lacking: readonly string[] = []
  /** True once the group has gone on without an intact majority. */
  hasUsedOutdatedDisk = false
  /** Set with that, until all disks have caught up without a loss. Only meanwhile may the group lack writes. */
  mayHaveForked = false
  readonly #fleet: Fleet
  readonly #condition: Condition
  /** The writes that each store has held since the last rollback of any host. */
  readonly #held = new Map<StoreContent, Set<string>>()
  readonly #sent: string[] = []

  constructor(group: string, fleet: Fleet, condition: Condition) {
    this.group = group
    this.#fleet = fleet
    this.#condition = condition
  }

  /**
   * Writes, and reads every acknowledged write, as a new client. Returns whether the group served in time. Without
   * `hasRoom`, it deletes instead of writing.
   */
  async probe(withinMs: number, hasRoom = this.#condition.hasRoom): Promise<boolean> {
    const { kernel, voters, ports } = this.#fleet
    const client = this.#fleet.newClient(this.group)
    const configServers = voters.map(({ config }) => config.address)
    const clerk = new Clerk({ configServers, group: this.group }, client.ports)
    const deadline = kernel.now + withinMs
    const options = (): { timeoutMs: number } => ({ timeoutMs: Math.max(1, deadline - kernel.now) })
    const isServed = async (write: string): Promise<boolean> => {
      const found = decodeGetReply(await clerk.read(encodeGet(bytesOf(write)), options()))
      return found !== undefined && ports.bytes.latin1(found.value, 0, found.value.length) === write
    }
    try {
      if (!hasRoom) await clerk.submit(encodeDelete(bytesOf('absent')), options())
      for (let i = 0; hasRoom && i < WRITES_PER_PROBE; i++) {
        const write = `<${this.group}:${this.#sent.length + 1}>`
        this.#sent.push(write)
        const reply = decodeWriteReply(await clerk.submit(encodePut(bytesOf(write), bytesOf(write)), options()))
        check(reply.kind === 'ok', 'client', () => `${write} is answered with ${reply.kind}`)
        this.#fleet.note('client', `== ${write} is acknowledged`)
        this.acknowledged.push(write)
        this.onProgress()
      }
      const expected = [...this.acknowledged]
      const served = await Promise.all(expected.map(isServed))
      this.#onRead(expected.filter((_, i) => !served[i]))
      return true
    } catch (error) {
      if (!(error instanceof CoppiceError)) throw error
      this.#fleet.note('client', `== ${this.group} does not serve: ${error.message}`)
      if (error.code !== 'NO_SPACE' || kernel.now + RETRY_MS >= deadline) return false
      await client.sleep(RETRY_MS)
      return await this.probe(deadline - kernel.now, hasRoom)
    } finally {
      client.crash()
    }
  }

  /** Those of the writes that are on the host's disk. */
  on(host: SupervisedHost, writes: readonly string[]): string[] {
    if (writes.length === 0) return []
    const held = heldBy(host.replica(this.group).store, this.#fleet.ports.bytes)
    return writes.filter((write) => held.includes(write))
  }

  /** Called when the group acknowledges a write or begins an epoch. */
  onProgress(): void {
    if (this.#condition.dependsOnOutdatedDisk) this.mayHaveForked = this.hasUsedOutdatedDisk = true
  }

  /** What a replica has removed before a rollback, the group may still have had. */
  onRollback(): void {
    this.#held.clear()
    for (const host of this.#fleet.hosts) this.onDiskChanged(host)
  }

  onDiskChanged(host: SupervisedHost): void {
    const { store } = host.replica(this.group)
    const [before = [], now] = [this.#held.get(store), this.on(host, this.#sent)]
    const removed = [...before].filter((write) => !now.includes(write) && this.acknowledged.includes(write))
    const gone = removed.filter((write) => this.#fleet.hosts.every((other) => this.on(other, [write]).length === 0))
    check(gone.length === 0, 'destroyed', () => `host ${host.number} has removed the last copy of ${gone.join(' ')}`)
    this.#held.set(store, new Set([...before, ...now]))
  }

  #onRead(lacking: readonly string[]): void {
    this.lacking = lacking
    if (lacking.length === 0) return
    this.#fleet.note('client', `== the group lacks ${lacking.join(' ')}`)
    check(this.mayHaveForked, 'lost', () => `the group serves without ${lacking.join(' ')}`)
    this.checkKept()
  }

  /** No disk may have given up a write that the group lacks. */
  checkKept(): void {
    for (const host of this.#fleet.hosts) {
      const [before, now] = [this.#held.get(host.replica(this.group).store), this.on(host, this.lacking)]
      const gone = this.lacking.filter((write) => before?.has(write) === true && !now.includes(write))
      check(
        gone.length === 0,
        'destroyed',
        () => `host ${host.number} has removed ${gone.join(' ')}, which the group lacks`,
      )
    }
  }
}

function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0))
}
