// Runs the work for each key in the order of the calls. Otherwise the transactions of one process would conflict with
// each other, and the retry of an older change could be applied after a newer one.
export class SerialQueues {
  readonly #last = new Map<string, Promise<unknown>>()

  run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const previous = this.#last.get(key)
    const result = previous === undefined ? work() : previous.then(work, work)
    this.#last.set(key, result)
    const forget = () => {
      if (this.#last.get(key) === result) this.#last.delete(key)
    }
    result.then(forget, forget)
    return result
  }
}
