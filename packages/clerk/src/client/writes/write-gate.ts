// Makes a connection's ordered writes wait, in the order of their calls, while an earlier write finds out what the group
// supports (PROTOCOL 6, rule O4). Unlike a paused session, the gate holds writes that have yet to choose their requests.

/** @internal */
export class WriteGate {
  /** The writes that wait. It is undefined while the gate is open. */
  #waiting: (() => void)[] | undefined

  get isClosed(): boolean {
    return this.#waiting !== undefined
  }

  /** Calls `start` now, or when the gate opens and the earlier writes have started. */
  pass(start: () => void): void {
    if (this.#waiting === undefined) start()
    else this.#waiting.push(start)
  }

  /** The gate must be open. The result opens it again, and starts `first` ahead of the writes that have waited. */
  close(): (first: () => void) => void {
    const waiting: (() => void)[] = []
    this.#waiting = waiting
    return (first) => {
      this.#waiting = undefined
      // Any of them may close the gate again.
      for (const start of [first, ...waiting]) this.pass(start)
    }
  }
}
