// Measures how long connections wait in the kernel's accept queue (PROTOCOL 6, rule G1). A few busy clients keep that queue
// from ever being empty, just as a reconnecting fleet does. The kernel does not tell its length, so a busy listener
// puts a connection of its own at the end.
import { connect, type Socket } from 'node:net'
import { noteWait } from '../../process/time/backlog.ts'
import { monotonicMs } from '../../process/time/timers.ts'

/** The first probe follows this many ms of uninterrupted accepting, and further ones follow at the same interval. */
const PROBE_EVERY_MS = 250

export class AcceptWait {
  /** The probe that has not been accepted yet. */
  #probe: Socket | undefined
  #probedAt = -Infinity

  /** Called for each accepted connection. Every turn has brought one for `busyMs`. */
  onAccepted(socket: Socket, busyMs: number): void {
    if (busyMs < PROBE_EVERY_MS) return this.#endProbe()
    if (this.#probe !== undefined) {
      noteWait(this.#probedAt)
      if (socket.remotePort !== this.#probe.localPort || socket.remoteAddress !== this.#probe.localAddress) return
      this.#endProbe()
    }
    if (monotonicMs() < this.#probedAt + PROBE_EVERY_MS) return
    const { localAddress: host, localPort: port } = socket
    if (host === undefined || port === undefined) return
    this.#probedAt = monotonicMs()
    // A probe that fails counts as waiting until the queue is empty, which is the safe side for holders.
    this.#probe = connect({ host, port }).unref()
    this.#probe.on('error', () => undefined).resume()
  }

  #endProbe(): void {
    this.#probe?.destroy()
    this.#probe = undefined
  }
}
