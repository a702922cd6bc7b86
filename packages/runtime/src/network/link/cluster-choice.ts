// Decides which cluster a client belongs to (PROTOCOL P8). After a recovery, the addresses of one URL can lead to the old
// cluster and to its successor. The client therefore surveys all addresses before it sends a request, takes the newest
// cluster, and carries that cluster's notices to the older ones, which then stop. It repeats the survey after it has
// seen a server fail, because every recovery begins with such a failure.
import { within, backoffMs, DEFAULT_GROUP, NEWEST_PROTOCOL, PROTOCOL_VERSION, supersedes } from '@coppice/protocol'
import type { ClusterId } from '@coppice/protocol'
import { clearTimeout, setTimeout, type Timer } from '../../process/time/timers.ts'
import { dialWs } from '../websocket/ws-channel.ts'
import type { Dial } from './channel.ts'
import type { Hello, Refusal } from './hello.ts'
import { Link } from './link.ts'
import type { Routes } from './routes.ts'
import { holdingTimers } from '../../process/time/clock.ts'

const TIMING = {
  /** How long an address that neither answers nor refuses delays a new client, in ms. A later answer still counts. */
  choiceMs: 500,
  /** When a probe is given up, in ms. */
  probeMs: 10_000,
  /** The interval between surveys doubles from this value on, in ms. It spares the servers during a failover. */
  firstSurveyMs: 10_000,
}
const MAX_SURVEY_MS = 3_600_000
/** K2: the intervals of a quiet client start from this value instead. */
const QUIET_FIRST_SURVEY_MS = 120_000

/** A link that has reached a server. */
export interface ChosenLink {
  /** Called when the client has chosen its cluster. */
  open(): void
  /** Called, before or after `open`, when that cluster turns out to have been replaced. */
  refuse(refusal: Refusal): void
}

export class ClusterChoice {
  /** The chosen cluster, or '' until it is known. It never changes afterwards, because sessions belong to one cluster. */
  id: ClusterId = ''
  /** Returns whether the client only renews and watches. */
  isQuiet = (): boolean => false
  readonly #seeds: readonly string[]
  readonly #dial: Dial
  readonly #routes: Routes | undefined
  readonly #timing: typeof TIMING
  readonly #links = new Set<ChosenLink>()
  /** The functions that cancel the running probes. Without links, the client may be closed, so none are left running. */
  readonly #probes = new Set<() => void>()
  /** The newest cluster that any address has named, and its notices. */
  #newest: Pick<Hello, 'clusterId' | 'notices'> = { clusterId: '' }
  /** The cluster that each address has named, until the notices of a successor are sent there. */
  readonly #clusterAt = new Map<string, ClusterId>()
  #isChoosing = false
  /** The number of surveys since the last failure; undefined if the client has seen no failure. */
  #surveys: number | undefined
  #timer: Timer | undefined

  /** With fewer than two `seeds`, the first cluster that answers is chosen. */
  constructor(seeds: readonly string[], dial: Dial = dialWs, routes?: Routes, timing = TIMING) {
    this.#seeds = seeds.length < 2 ? [] : seeds
    this.#dial = dial
    this.#routes = routes
    this.#timing = timing
  }

  /** Called with the cluster id of a server that has answered. */
  readonly onClusterId = (first: ClusterId): void => {
    if (this.id !== '' || this.#isChoosing) return
    this.#newest = { clusterId: first }
    if (this.#seeds.length === 0) this.id = first
    else void this.#choose()
  }

  add(link: ChosenLink): void {
    if (this.#isReplaced) return link.refuse(this.#refusal)
    this.#links.add(link)
    this.#schedule()
    if (!this.#isChoosing) link.open()
  }

  /** `isFailure`: the end of the link suggests that a server has failed. */
  remove(link: ChosenLink, isFailure: boolean): void {
    if (!this.#links.delete(link)) return
    if (isFailure) this.onServerLost()
    else this.#stopIfUnused()
  }

  /** Called when a server has failed or left, whether or not the client was connected to it. */
  readonly onServerLost = (): void => {
    if (this.#surveys !== 0) this.#onFailure()
    this.#stopIfUnused()
  }

  async #choose(): Promise<void> {
    this.#isChoosing = true
    const survey = this.#survey()
    await within(holdingTimers, this.#timing.choiceMs, survey)
    this.id = this.#newest.clusterId
    this.#isChoosing = false
    for (const link of [...this.#links]) link.open()
    this.#stopIfUnused()
    // A late answer is no failure: the servers are slow whenever a whole fleet starts.
    await survey
    if (this.#seeds.some((address) => !this.#clusterAt.has(address))) this.#onFailure()
    this.#stopIfUnused()
  }

  #survey(): Promise<unknown> {
    return Promise.all(this.#seeds.map(async (address) => this.#onAnswer(address, await this.#probe(address))))
  }

  async #onAnswer(address: string, answer: Hello | undefined): Promise<void> {
    if (answer === undefined) return
    const { clusterId, notices } = answer
    this.#clusterAt.set(address, clusterId)
    if (supersedes(clusterId, this.#newest.clusterId)) this.#newest = { clusterId }
    if (clusterId === this.#newest.clusterId && notices !== undefined) this.#newest = { clusterId, notices }
    const newest = this.#newest
    const replaced = [...this.#clusterAt].flatMap(([at, id]) =>
      newest.notices !== undefined && supersedes(newest.clusterId, id) ? [at] : [],
    )
    for (const at of replaced) this.#clusterAt.delete(at)
    const notified = Promise.all(replaced.map((at) => this.#probe(at, newest.notices)))
    if (this.#isReplaced) for (const link of [...this.#links]) link.refuse(this.#refusal)
    await notified
  }

  get #isReplaced(): boolean {
    return this.id !== '' && this.id !== this.#newest.clusterId
  }

  get #refusal(): Refusal {
    return { code: 'WRONG_CLUSTER', reason: `cluster ${this.id} was replaced by ${this.#newest.clusterId}` }
  }

  #onFailure(): void {
    this.#surveys = 0
    this.#unschedule()
    this.#schedule()
  }

  #schedule(): void {
    const surveys = this.#surveys
    if (surveys === undefined || this.#timer !== undefined || this.#seeds.length === 0) return
    const run = (): void => {
      this.#timer = undefined
      this.#surveys = surveys + 1
      this.#schedule()
      void this.#survey()
    }
    const firstMs = this.isQuiet() ? QUIET_FIRST_SURVEY_MS : this.#timing.firstSurveyMs
    this.#timer = setTimeout(run, backoffMs(surveys, firstMs, MAX_SURVEY_MS, Math.random)).unref()
  }

  #unschedule(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #stopIfUnused(): void {
    if (this.#links.size > 0 || this.#isChoosing) return
    this.#unschedule()
    for (const cancel of [...this.#probes]) cancel()
  }

  /**
   * Exchanges handshakes, and nothing else. Resolves to undefined if the address does not answer in time. A probe that
   * carries `notices` is never cancelled.
   */
  #probe(address: string, notices?: string): Promise<Hello | undefined> {
    const route =
      this.#routes === undefined ? { address } : this.#routes.direct({ address, role: 'config', id: undefined })
    const hello: Hello = {
      ...{ version: PROTOCOL_VERSION, speaks: NEWEST_PROTOCOL, role: 'client', group: DEFAULT_GROUP },
      ...{ id: '', storeId: '', incarnation: '', clusterId: '', token: '', probe: true, notices },
    }
    return new Promise<Hello | undefined>((resolve) => {
      if (route === undefined) return resolve(undefined)
      const end = (): void => {
        clearTimeout(timer)
        this.#probes.delete(end)
        resolve(link.theirs)
        link.close('closed by this client')
      }
      const ignore = (): undefined => undefined
      const owner = { hello: () => hello, refuse: ignore, onMessage: ignore, onOpen: end, onClose: end }
      const link: Link = new Link(this.#dial(route.address), true, owner)
      const timer = setTimeout(end, this.#timing.probeMs).unref()
      if (notices === undefined) this.#probes.add(end)
      // An address that cannot be dialed is reported by the client's regular links.
    }).catch(() => undefined)
  }
}
