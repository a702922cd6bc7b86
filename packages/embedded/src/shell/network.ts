// The network of a cluster inside one process. The network tracks the listeners and decides which traffic passes. As
// with TCP, frames are held back during a partition or a pause, not lost. They are delivered when the fault ends,
// unless a heartbeat timeout has closed the connection.
import { setImmediate, type Channel, type Dial, type Listener, type Transport } from '@coppice/runtime'
import { wsTransport } from '@coppice/runtime/server'
import { Gate } from './gate.ts'
import { PipeEnd, type PipeNetwork } from './pipe.ts'
import { SkippedTime } from './time.ts'

type OnChannel = (channel: Channel, from: string) => void
/** The remaining parameters of `listen`. */
type Others = Parameters<Transport['listen']> extends [unknown, unknown, ...infer Rest] ? Rest : never

export class Network implements PipeNetwork {
  readonly #nameByAddress = new Map<string, string>()
  readonly #listeners = new Map<string, OnChannel>()
  /** The pairs of servers or clients, by name, between which traffic is blocked in both directions. */
  readonly #cut = new Set<string>()
  readonly #paused = new Set<string>()
  #due: PipeEnd[] = []
  #held = new Set<PipeEnd>()
  readonly #gates = new Map<string, Gate>()
  #scheduled = false
  readonly time = new SkippedTime()

  /** Permanently assigns an address to a server. */
  name(name: string, address: string): void {
    this.#nameByAddress.set(address, name)
  }

  /**
   * Returns the transport of a server. If `tcp` is true, other processes can also reach the server over TCP at the same
   * address.
   */
  transportOf(name: string, tcp: boolean): Transport {
    const listen = async (address: string, onChannel: OnChannel, ...others: Others): Promise<Listener> => {
      this.#listeners.set(name, onChannel)
      const listener = tcp ? await this.#listenOnTcp(name, address, onChannel, ...others) : undefined
      const close = async (): Promise<void> => {
        if (this.#listeners.get(name) === onChannel) this.#listeners.delete(name)
        await listener?.close()
      }
      return { address, close }
    }
    const dial = this.dialOf(name)
    return { dial, dialForCallers: dial, connect: tcp ? wsTransport.connect : undefined, listen }
  }

  dialOf(name: string): Dial {
    const dial: Dial = (address) => {
      const end = new PipeEnd(this, name, this.#nameByAddress.get(address) ?? address)
      end.connect(address)
      return end
    }
    return Object.assign(dial, { clock: this.time.clientClock })
  }

  accept(from: PipeEnd, address: string): PipeEnd | undefined {
    const name = this.#nameByAddress.get(address)
    const onChannel = name === undefined ? undefined : this.#listeners.get(name)
    if (onChannel === undefined) return undefined
    const end = new PipeEnd(this, from.remote, from.local)
    end.join(from)
    onChannel(end, from.local)
    return end
  }

  /** Blocks all traffic between names on different sides, in both directions. */
  partition(sides: readonly (readonly string[])[]): void {
    for (const [i, side] of sides.entries())
      for (const other of sides.slice(i + 1)) for (const a of side) for (const b of other) this.#cut.add(pair(a, b))
  }

  heal(): void {
    this.#cut.clear()
    this.#release()
  }

  pause(name: string): void {
    this.#paused.add(name)
    this.#gates.get(name)?.shut()
  }

  resume(name: string): void {
    if (!this.#paused.delete(name)) return
    this.#gates.get(name)?.open()
    this.#release()
  }

  passes(from: string, to: string): boolean {
    if (this.#paused.size > 0 && (this.#paused.has(from) || this.#paused.has(to))) return false
    return this.#cut.size === 0 || !this.#cut.has(pair(from, to))
  }

  schedule(end: PipeEnd): void {
    this.#due.push(end)
    if (this.#scheduled) return
    this.#scheduled = true
    setImmediate(this.#pump)
  }

  readonly #pump = (): void => {
    this.#scheduled = false
    const due = this.#due
    this.#due = []
    for (const end of due) {
      if (!end.waiting) continue
      if (!this.passes(end.remote, end.local)) {
        this.#held.add(end)
        continue
      }
      try {
        end.arrive()
      } catch (error) {
        // Rethrow the error asynchronously, as an uncaught exception, so that a bug in one connection does not hold up
        // the other connections.
        queueMicrotask(() => {
          throw error
        })
      }
    }
  }

  #release(): void {
    const held = this.#held
    this.#held = new Set()
    for (const end of held) this.schedule(end)
  }

  async #listenOnTcp(name: string, address: string, onChannel: OnChannel, ...others: Others): Promise<Listener> {
    const gate = this.#gates.getOrInsertComputed(name, () => new Gate())
    return wsTransport.listen(address, (channel, from) => onChannel(gate.guard(channel), from), ...others)
  }
}

function pair(a: string, b: string): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`
}
