// A cluster of real processes whose primary is killed (kill -9) every five seconds.
import { Host } from '../../kit/host.ts'

const EVERY_MS = 5_000

export class ClusterUnderKills {
  #dev = Host.dev()
  #timer
  #killing = Promise.resolve()
  kills = 0

  /** Resolves with the cluster's address when it is ready. The first kill follows after five seconds. */
  async start() {
    await this.#dev.start()
    this.#timer = setInterval(() => (this.#killing = this.#killPrimary()), EVERY_MS)
    return this.#dev.url
  }

  // A group may have no primary during a change. The next kill follows soon.
  async #killPrimary() {
    const { code } = await this.#dev.coppice(['chaos', 'kill', 'primary'])
    if (code === 0) this.kills++
  }

  async end() {
    clearInterval(this.#timer)
    await this.#killing
    await this.#dev.remove()
  }
}
