// Runs the adoption of groups (core/adoption.ts): it executes the effects, and waits between the looks.
import type { GroupHere, ServerEntry } from '@coppice/protocol'
import { runScript, type Executor } from '@coppice/protocol/internal/helpers'
import { clearTimeout, setTimeout, type Connect, type Timer } from '@coppice/runtime'
import { askRoute } from '@coppice/runtime/internal/routes'
import type { Adoption, AdoptionEffects } from '../../core/adoption.ts'

const ASK_TIMEOUT_MS = 5_000

export interface AdoptionPorts extends Omit<Executor<AdoptionEffects>, 'askPeers'> {
  isStandby(): boolean
  readonly connect: Connect
}

export class GroupAdoption {
  readonly #core: Adoption
  readonly #ports: AdoptionPorts
  #timer: Timer | undefined
  #isStopped = false

  constructor(core: Adoption, ports: AdoptionPorts) {
    this.#core = core
    this.#ports = ports
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  #schedule(): void {
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#look(), this.#core.pauseMs).unref()
  }

  async #look(): Promise<void> {
    const executor: Executor<AdoptionEffects> = {
      ...this.#ports,
      askPeers: (peers) => Promise.all(peers.map((peer) => this.#additionalGroupsOf(peer).catch(() => undefined))),
    }
    await runScript(this.#core.look(this.#ports.isStandby()), executor, () => this.#isStopped)
    this.#schedule()
  }

  async #additionalGroupsOf({ address }: ServerEntry): Promise<readonly GroupHere[]> {
    return (await askRoute(address, '/groups', this.#ports.connect, { withinMs: ASK_TIMEOUT_MS })).slice(1)
  }
}
