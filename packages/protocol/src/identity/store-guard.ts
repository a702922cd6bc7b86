// Decides whether this process may take part with its store, which may be a copy (PROTOCOL M1, M2). The guard sits
// below the cores: a process that is not admitted has no links to other servers. A restart at the same address is
// admitted at once, and makes inquiries only if a server refuses it.
import type { Millis } from '../cluster/ids.ts'
import { Holders, isElsewhere, type HoldersHost } from './holders.ts'
import { displaces } from './messages.ts'
import type { Inquiry, Residence, Residences, ServerProcess, Testimony } from './messages.ts'
import { confirmedEntries, type ClusterFacts, type ServerAddress } from './relocation.ts'

/** The interval between two inquiries at one address, in ms. */
const INQUIRY_MS = 250
/**
 * An inquiry costs a TLS handshake. A replica that waits for an election pauses this many times as long as its last one
 * took, and at most `mostMs`, because its inquiries would otherwise keep a busy voter from accepting the other voters.
 */
const ELECTION_PAUSE = { factor: 3, mostMs: 3_000 }
/** A move is admitted only on answers that are younger than this, in ms. */
const FRESH_MS = 1_000
/** A move needs evidence for this long, in ms, in which a running original would reopen a broken link. */
const UNOPPOSED_MS = 500
/** A process is alive if this many answers in a row report its link. A dead process's link closes in half that time. */
const LINKED_ANSWERS = 24
/** The address of a voter that has called without getting a link is remembered for this long, in ms. */
const CALLER_MS = 5_000

/** The process that answered an inquiry. */
export interface InquiryAnswer {
  readonly from: ServerProcess
  readonly testimony: Testimony
}

/** The ports of a `StoreGuard`. */
export interface GuardHost extends HoldersHost {
  facts(): ClusterFacts
  after(ms: Millis, run: () => void): void
  /** Calls `done` once, later, without an answer if no server of this cluster gives one in time. */
  inquire(server: ServerAddress, inquiry: Inquiry, done: (answer?: InquiryAnswer) => void): void
  /** Makes the state durable before it returns. */
  store(residences: Residences): void
  /** The store is about to take part at this address. It may lack what it did at another one. */
  onMoved(from: string): void
  /** Stops the process, because another one runs the store at `address`. */
  yieldTo(address: string): void
  /** Stops the process, whose memory is outdated because its store has run at `address`. It may start again. */
  restart(address: string): void
}

interface Asked {
  isPending: boolean
  /** When the last inquiry ended. */
  endedAt?: Millis
  /** The end of the pause after the last answer, while a replica waits for an election. */
  pausedUntil?: Millis
  answer?: InquiryAnswer | undefined
  /** The number of answers in a row that have reported a link to a process to which this one must yield. */
  opposed: number
}

export class StoreGuard {
  readonly holders: Holders
  readonly #host: GuardHost
  readonly #self: Omit<ServerProcess, 'moves' | 'uptimeMs'>
  readonly #startedAt: Millis
  #own: Residence
  #confirmed: readonly ServerAddress[]
  /** The store's residence while it is not this process's address. */
  #movingFrom: Residence | undefined
  /** The inquiries by address, while there are any. */
  #asked: Map<string, Asked> | undefined
  readonly #callers = new Map<string, { readonly process: ServerProcess; readonly at: Millis }>()
  #unopposedSince: Millis | undefined
  #hasTakenPart = false
  #isStopped = false

  constructor(host: GuardHost, self: Omit<ServerProcess, 'moves' | 'uptimeMs'>, stored: Residences | undefined) {
    this.#host = host
    this.#self = self
    this.#startedAt = host.now()
    const known = stored?.own.storeId === self.storeId && host.facts().isFormed ? stored : undefined
    this.#confirmed = known?.confirmed ?? []
    this.holders = new Holders(host, known?.others ?? [], () => this.#store())
    this.#own = known?.own ?? { address: host.registeredAt(self) ?? self.address, moves: 0 }
    if (known === undefined) this.#store()
    if (this.#own.address === self.address) return
    this.#movingFrom = this.#own
    this.inquire()
  }

  get process(): ServerProcess {
    return { ...this.#self, moves: this.#own.moves, uptimeMs: Math.round(this.#host.now() - this.#startedAt) }
  }

  /** Whether this process must neither open nor accept links to other servers. */
  get isWaiting(): boolean {
    return this.#isStopped || this.#movingFrom !== undefined || this.#isOpposed
  }

  /** The store's former address, until its move is admitted. */
  get movingFrom(): string | undefined {
    return this.#movingFrom?.address
  }

  stop(): void {
    this.#isStopped = true
    this.#asked = undefined
  }

  onLinked(process: ServerProcess, isConfigServer: boolean): void {
    this.#hasTakenPart ||= isConfigServer
    this.holders.onLinked(process)
  }

  /** M4: compares the given config servers with ones that are durable and final. Stores the result if it has changed. */
  confirm(stored: readonly ServerAddress[], given: readonly ServerAddress[]): void {
    const before = this.#confirmed
    this.#confirmed = confirmedEntries(before, stored, given)
    if (JSON.stringify(this.#confirmed) !== JSON.stringify(before)) this.#store()
  }

  /** Called when another server makes an inquiry, or asks for a link while this one waits. */
  onCalled(process: ServerProcess): void {
    if (this.#isVoter(process)) this.#callers.set(process.storeId, { process, at: this.#host.now() })
  }

  testify({ from, yieldsTo }: Inquiry): Testimony {
    if (yieldsTo !== undefined) this.holders.noteCopy(from, yieldsTo)
    this.onCalled(from)
    const { isLeader, isRelocated } = this.#host.facts()
    return {
      isWaiting: this.isWaiting,
      isLeader,
      isRelocated,
      configServers: this.#configServers.map(({ id, address }) => ({ id, address })),
      residence: this.holders.residenceOf(from),
      linked: this.holders.rivalOf(from),
    }
  }

  /** Finds out whether another process runs this store. Called when the server `refuser` has refused a link. */
  inquire(refuser?: ServerAddress): void {
    if (this.#asked !== undefined || this.#isStopped) return
    const asked = (this.#asked = new Map<string, Asked>())
    const repeat = (): void => {
      if (this.#asked !== asked) return
      for (const server of [...this.#witnesses, ...(refuser === undefined ? [] : [refuser])]) this.#ask(server, asked)
      this.#decide(asked)
      this.#host.after(INQUIRY_MS, repeat)
    }
    this.#host.after(0, repeat)
  }

  get #isOpposed(): boolean {
    return this.#asked !== undefined && [...this.#asked.values()].some(({ opposed }) => opposed > 0)
  }

  /** Whether only the answer of a leader, which no server claims to be, can admit this process. */
  get #awaitsElection(): boolean {
    return this.#unopposedSince === undefined && !this.#isOpposed && !this.#isVoter(this.#self)
  }

  /** The known addresses of the config servers. Two that have moved find each other through a third in this way. */
  get #configServers(): ServerAddress[] {
    const callers = [...this.#callers.values()].filter(({ at }) => this.#host.now() - at < CALLER_MS)
    const running = [...this.holders.linked, ...callers.map(({ process }) => process)]
    return [
      ...this.#host.facts().configServers,
      ...running.filter((each) => each.address !== '' && this.#isVoter(each)),
    ]
  }

  /** The config servers, and the address at which the original of this store would answer. */
  get #witnesses(): ServerAddress[] {
    const { id } = this.#self
    const { isRelocated } = this.#host.facts()
    const named = [...(this.#asked?.values() ?? [])].flatMap(({ answer }) => answer?.testimony.configServers ?? [])
    const original = isRelocated ? [] : [{ id, address: (this.#movingFrom ?? this.#self).address }] // M4
    return [...[...this.#configServers, ...named].filter((each) => each.id !== id), ...original]
  }

  #ask(server: ServerAddress, all: Map<string, Asked>): void {
    const asked = all.get(server.address) ?? { isPending: false, opposed: 0 }
    const askedAt = this.#host.now()
    if (asked.isPending || (this.#awaitsElection && askedAt < (asked.pausedUntil ?? 0))) return
    asked.isPending = true
    all.set(server.address, asked)
    this.#host.inquire(server, { from: this.process }, (answer) => {
      if (this.#asked !== all) return
      const endedAt = this.#host.now()
      const pauseMs =
        answer === undefined ? 0 : Math.min(ELECTION_PAUSE.factor * (endedAt - askedAt), ELECTION_PAUSE.mostMs)
      Object.assign(asked, { isPending: false, endedAt, pausedUntil: endedAt + pauseMs, answer })
      const holder = this.#weigh(asked)
      if (holder !== undefined) return this.#yieldTo(holder.address || server.address)
      if (this.isWaiting) this.#host.unlink()
      this.#decide(all)
    })
  }

  /** Takes in the newest answer from one address. Returns the process to which this one must yield, if it is alive. */
  #weigh(asked: Asked): ServerProcess | undefined {
    const { from, testimony } = asked.answer ?? {}
    const { residence, linked } = testimony ?? {}
    const isNews =
      residence !== undefined &&
      (this.#movingFrom === undefined ? isElsewhere(residence, this.#own) : residence.moves > this.#movingFrom.moves)
    if (isNews) this.#movingFrom = residence
    if (this.#mustYieldTo(from) && testimony?.isWaiting !== true) return from
    asked.opposed = this.#mustYieldTo(linked) ? asked.opposed + 1 : 0
    return asked.opposed >= LINKED_ANSWERS ? linked : undefined
  }

  #mustYieldTo(other: ServerProcess | undefined): boolean {
    if (other?.storeId !== this.#self.storeId || other.incarnation === this.#self.incarnation) return false
    return this.#movingFrom !== undefined || !displaces(this.process, other)
  }

  #decide(all: Map<string, Asked>): void {
    const now = this.#host.now()
    const from = this.#movingFrom
    const isSettled =
      this.#witnesses.every(({ address }) => all.has(address)) &&
      [...all.values()].every(({ endedAt }) => endedAt !== undefined)
    const fresh = [...all.values()].flatMap(({ answer, endedAt = 0 }) => (now - endedAt < FRESH_MS && answer) || [])
    const latest = [...all.values()].flatMap(({ answer }) => answer ?? [])
    const isUnopposed = !this.#isOpposed && (from === undefined || this.#isMoveProved(latest))
    this.#unopposedSince = isUnopposed ? (this.#unopposedSince ?? now) : undefined
    if (!isSettled || this.#unopposedSince === undefined) return
    if (now - this.#unopposedSince < UNOPPOSED_MS && !this.#host.facts().isRelocated) return
    if (from !== undefined && !this.#isMoveProved(fresh)) return
    this.#asked = this.#unopposedSince = undefined
    if (from === undefined) return
    if (this.#hasTakenPart && from.moves > 0) {
      // The next process must wait from its start, or it could take part and be restarted like this one.
      this.#own = from
      this.#store()
      this.stop()
      return this.#host.restart(from.address)
    }
    this.#own = { address: this.#self.address, moves: from.moves + 1 }
    this.#store()
    this.#movingFrom = undefined
    this.#host.onMoved(from.address)
  }

  /** M2: whether the config leader has answered, or enough voters to make a majority together with this one. */
  #isMoveProved(answers: readonly InquiryAnswer[]): boolean {
    const { voters } = this.#host.facts()
    if (answers.some(({ testimony }) => testimony.isLeader)) return true
    if (!this.#isVoter(this.#self)) return false
    const running = [this.#self, ...answers.map(({ from }) => from)]
    const heard = voters.filter((voter) => running.some(({ storeId }) => storeId === voter.storeId))
    return 2 * heard.length > voters.length
  }

  #isVoter({ storeId }: Pick<ServerProcess, 'storeId'>): boolean {
    return this.#host.facts().voters.some((voter) => voter.storeId === storeId)
  }

  /** Tells the other servers, which report the copy to the operator, and then stops. */
  #yieldTo(address: string): void {
    const reachable = [...this.#asked!].flatMap(([at, { answer, endedAt }]) =>
      answer === undefined && endedAt !== undefined ? [] : [{ id: this.#self.id, address: at }],
    )
    this.stop()
    this.#host.unlink()
    let pending = reachable.length
    for (const server of reachable)
      this.#host.inquire(server, { from: this.process, yieldsTo: address }, () => {
        if (--pending === 0) this.#host.yieldTo(address)
      })
  }

  #store(): void {
    const own = { ...this.#own, storeId: this.#self.storeId }
    this.#host.store({ own, others: this.holders.moved, confirmed: [...this.#confirmed] })
  }
}
