// Makes sure that of a cluster and those rebuilt from it only the newest serves (PROTOCOL P8). Servers exchange their
// succession notices whenever they have a reason to suspect each other, and clients carry notices too. A server that
// learns of a successor is fenced: it stops, and is barred from restarting.
import { backoffMs, bodyOf, parseHostPort, clusterNameOf, noticeSchema, strandedReportSchema } from '@coppice/protocol'
import { successionMessageSchema, supersedes } from '@coppice/protocol'
import type { ClusterId, Signed, StrandedReport, SuccessionFile, SuccessionMessage } from '@coppice/protocol'
import { fenceOf, setFence } from '../../disk/fence.ts'
import { noticesIn, readSuccession, writeSuccession } from '../../disk/succession-file.ts'
import { readBody } from '../http/body.ts'
import type { OnRequest } from '../http/request.ts'
import { sendJson } from '../http/responses.ts'
import { HttpError, tokenlessRouter, type Exchange } from '../http/router.ts'
import type { Transport } from '../link/channel.ts'
import type { LogFields, Logger } from '../../process/logger.ts'
import { clearTimeout, monotonicMs, setTimeout, wallMs, type Timer } from '../../process/time/timers.ts'
import { isSignedBy, signStatement, type Signers } from '../tls/statements.ts'
import { askSuccession, MAX_SUCCESSION_BYTES, type SuccessionAnswer } from './ask-succession.ts'

const ASK_TIMEOUT_MS = 5_000
/** How long a server that is about to be fenced waits for others, in ms. It still serves during that time. */
const URGENT_TIMEOUT_MS = 1_000
/** The shortest time between two questions to a peer that keeps refusing its link, in ms. */
const ASK_AGAIN_MS = 1_000
/** The interval between announcements doubles from the first to the second value, in ms. */
const FIRST_ROUND_MS = 1_000
const MAX_ROUND_MS = 20_000
/** A server stops asking its peers for its cluster's notice after this many rounds, because 0.3.0 wrote none. */
const MAX_COPY_ROUNDS = 6
/** A replaced server that answers this many announcements in a row is not going to stop. */
const UNFENCED_ROUNDS = 3
const MAX_FORMER_ADDRESSES = 256
const MAX_REPORTS = 256
/** The notices for a client must fit into its handshake. */
const MAX_HELLO_CHARS = 100_000

export interface SuccessorCheckOptions {
  /** The server's data directory. Undefined for an in-memory server, which is never fenced. */
  readonly dataDir: string | undefined
  readonly transport: Pick<Transport, 'connect' | 'credentials'>
  readonly clusterId: () => ClusterId
  /** The addresses of the servers of this cluster. */
  readonly peers: () => readonly string[]
  /** Whether this server announces its cluster at the addresses of the clusters that it has replaced. */
  readonly announces: boolean
  /** Called when an operator dismisses the reports. */
  readonly onDismiss?: () => void
  readonly logger: Pick<Logger, 'warn'>
  /** Stops the server. It is called after the FENCED file, which prevents a restart, has been written. */
  readonly halt: (reason: string) => void
}

export class SuccessorCheck {
  readonly #options: SuccessorCheckOptions
  /** Read on first use, when the server has locked its directory. */
  #stored: SuccessionFile | undefined
  readonly #asked = new Map<string, { readonly atMs: number; readonly done: Promise<void> }>()
  /** For each former address, the number of rounds in a row in which a replaced cluster has answered there. */
  readonly #survived = new Map<string, number>()
  #fencing: Promise<void> | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: SuccessorCheckOptions) {
    this.#options = options
  }

  /** Starts the announcements. Throws a StartupError if succession.json is damaged. */
  start(): void {
    const { notices } = this.#file
    const { credentials } = this.#options.transport
    // A restore writes its notice before the host has a certificate.
    if (credentials !== undefined && notices.some(({ signature }) => signature === undefined))
      this.#store({ notices: notices.map((each) => (each.signature ? each : signStatement(each.body, credentials))) })
    if (this.#options.dataDir !== undefined) void this.#round(0)
  }

  /**
   * M4: forgets the former addresses after a relocation from the config servers `left`. This may be a clone, and a
   * recovery of it would fence its original there. The lone survivor of a recovery must still fence the other hosts.
   */
  onRelocated(left: readonly { readonly address: string }[]): void {
    const before = this.#file.formerAddresses
    const isOtherHost = (address: string): boolean =>
      parseHostPort(address)?.host !== parseHostPort(left[0]!.address)?.host
    const formerAddresses = left.length === 1 ? before.filter(isOtherHost) : []
    if (formerAddresses.length < before.length) this.#store({ formerAddresses })
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  /** The reports of fenced replicas that no operator has dismissed. */
  get stranded(): StrandedReport[] {
    return this.#file.reports.flatMap(({ isDismissed, ...report }) => (isDismissed ? [] : [report]))
  }

  /** The addresses at which a replaced cluster keeps running, because it does not accept this cluster's notice. */
  get unfenced(): string[] {
    return [...this.#survived].flatMap(([address, rounds]) => (rounds >= UNFENCED_ROUNDS ? [address] : []))
  }

  /** The newest notices as JSON, for a client that may carry them to a replaced cluster. */
  get forClients(): string | undefined {
    const notices = [...this.#file.notices]
    while (JSON.stringify(notices).length > MAX_HELLO_CHARS) notices.shift()
    return notices.length === 0 ? undefined : JSON.stringify(notices)
  }

  /** Handles the notices of a client that has found another cluster at an address in its URL. */
  async fromClient(json: string): Promise<void> {
    const notices = bodyOf(successionMessageSchema.shape.notices, { body: json }) ?? []
    await this.#consider(notices, [...this.#options.peers(), ...this.#file.formerAddresses], wallMs())
  }

  /** Handles a `linkRefused` event. A peer with another cluster id or another CA may belong to a successor. */
  async onRefused({ code, address }: LogFields): Promise<void> {
    if ((code !== 'WRONG_CLUSTER' && code !== 'NOT_PROVED') || typeof address !== 'string') return
    const last = this.#asked.get(address)
    if (last !== undefined && monotonicMs() - last.atMs < ASK_AGAIN_MS) return last.done
    const done = this.ask(address)
    this.#asked.set(address, { atMs: monotonicMs(), done })
    await done
  }

  /** Exchanges notices with the server at `address`. Whichever of the two belongs to a replaced cluster is fenced. */
  async ask(address: string, withinMs = ASK_TIMEOUT_MS): Promise<void> {
    await this.#onAnswer(address, await this.#exchange(address, withinMs))
  }

  async #announce(address: string): Promise<void> {
    const answer = await this.#exchange(address, ASK_TIMEOUT_MS)
    const isReplaced = answer !== undefined && supersedes(this.#options.clusterId(), answer.clusterId)
    this.#survived.set(address, isReplaced ? (this.#survived.get(address) ?? 0) + 1 : 0)
    await this.#onAnswer(address, answer)
  }

  async #onAnswer(address: string, answer: SuccessionAnswer | undefined): Promise<void> {
    if (answer === undefined || this.#isStopped) return
    const own = this.#options.clusterId()
    const peers = this.#options.peers()
    const { clusterId, notices, addresses = [], isAuthentic } = answer
    if (isAuthentic && clusterId === own) this.#copy(notices, addresses)
    // Other servers of the replaced cluster may be down now, and return later.
    else if (isAuthentic && supersedes(own, clusterId) && this.#file.formerAddresses.includes(address))
      this.#copy([], addresses)
    else if (isAuthentic && supersedes(clusterId, own) && peers.includes(address))
      await this.#fence(clusterId, [address], notices)
    // The signer's certificate may have expired by now. That is accepted only from an address that this server chose.
    else await this.#consider(notices, peers, undefined, address)
  }

  readonly requests: OnRequest = tokenlessRouter({ '/succession': (exchange) => this.#answer(exchange) })

  async #answer({ request, response, asker }: Exchange): Promise<void> {
    const question = bodyOf(successionMessageSchema, { body: (await readBody(request, MAX_SUCCESSION_BYTES)) ?? '' })
    if (question === undefined) throw new HttpError(400, 'the request is not a succession message')
    const { credentials } = this.#options.transport
    const isInsider = credentials?.authMode === 'closed' ? (asker.peer?.role ?? 'client') !== 'client' : asker.byOwnName
    if (question.dismiss === true) {
      if (!isInsider) throw new HttpError(403, 'this request requires the certificate of a server of this cluster')
      this.#options.onDismiss?.()
      if (this.stranded.length > 0)
        this.#store({ reports: this.#file.reports.map((r) => ({ ...r, isDismissed: true })) })
    }
    if (question.report !== undefined) this.#takeReport(question.report)
    const peers = this.#options.peers()
    const addresses = [...new Set([...peers, ...this.#file.formerAddresses])]
    sendJson(response, { ...this.#message, ...(isInsider ? { addresses } : {}) } satisfies SuccessionMessage)
    await this.#consider(question.notices, peers, wallMs())
  }

  #takeReport(signed: Signed): void {
    const report = bodyOf(strandedReportSchema, signed)
    // The fenced replica has a certificate of the CA under which the notices were signed.
    const formerCas = this.#file.notices.map(({ chain = '' }) => chain).join('')
    const isBelieved = this.#believes(signed, ({ roots }) => ({ roots: roots + formerCas }))
    const own = this.#options.clusterId()
    const isRelated = report?.isForked === true ? report.clusterId === own : supersedes(own, report?.clusterId ?? own)
    if (report === undefined || !isBelieved || !isRelated)
      throw new HttpError(403, 'the report is not from a replica of a cluster that this one has replaced')
    this.#keepReport(report)
  }

  /** M6: records a replica of this cluster that holds another history. A failure to store the report is logged. */
  reportForked(report: Omit<StrandedReport, 'clusterId'>): void {
    try {
      this.#keepReport({ ...report, clusterId: this.#options.clusterId(), isForked: true })
    } catch (error) {
      this.#options.logger.warn(`cannot store succession.json: ${(error as Error).message}`)
    }
  }

  /** M6: fences this replica, whose log has entries that its cluster's history lacks. */
  fenceForked({ group, epoch, from }: LogFields): void {
    const { dataDir, halt, peers } = this.#options
    if (this.#isStopped) return
    let reason =
      `it holds entries of epoch ${String(epoch)} of group ${String(group)}, but the cluster has continued with another history, ` +
      'because a server was started with an outdated or foreign copy of its data directory'
    try {
      const fork = { group: String(group), from: typeof from === 'number' ? from : undefined, addresses: [...peers()] }
      this.#store({ forked: reason, fork })
      if (dataDir !== undefined) setFence(dataDir, reason)
    } catch (error) {
      reason += ` (the fence could not be stored: ${(error as Error).message})`
    }
    halt(`this replica stops: ${reason}`)
  }

  #keepReport(report: StrandedReport): void {
    const { reports } = this.#file
    const known = reports.find(({ clusterId, id }) => clusterId === report.clusterId && id === report.id)
    if (known?.writes === report.writes) return
    const others = reports.filter((each) => each !== known)
    this.#store({ reports: [...others, { ...report, isDismissed: false }].slice(-MAX_REPORTS) })
    this.#options.logger.warn(
      `${report.id} of ${report.isForked ? 'another history' : 'the replaced cluster'} holds ${report.writes} writes that this cluster lacks; run "coppice doctor"`,
    )
  }

  /**
   * Fences this server if a notice proves a successor. A restore counts only if it lives at one of the `known` addresses,
   * so a rehearsal elsewhere fences nothing. `from` is the address that was asked for the notices.
   */
  async #consider(all: readonly Signed[], known: readonly string[], atMs?: number, from?: string): Promise<void> {
    const own = this.#options.clusterId()
    const isRelated = (each: Signed): boolean =>
      clusterNameOf(bodyOf(noticeSchema, each)?.clusterId ?? '') === clusterNameOf(own)
    if (!noticesIn(all).some(({ clusterId }) => supersedes(clusterId, own))) return
    const believed = all.filter((each) => isRelated(each) && this.#believes(each, (signers) => ({ ...signers, atMs })))
    const newest = noticesIn(believed)
      .filter(({ clusterId }) => supersedes(clusterId, own))
      .filter(({ by, address }) => by === 'recovery' || known.includes(address) || known.includes(from ?? ''))
      .sort((a, b) => (supersedes(a.clusterId, b.clusterId) ? -1 : 1))[0]
    if (newest === undefined) return
    // If this cluster still lives at the successor's address, the successor is a copy in another network.
    const there = newest.address === from ? undefined : await this.#exchange(newest.address, URGENT_TIMEOUT_MS)
    if (there?.isAuthentic === true && there.clusterId === own) return
    await this.#fence(newest.clusterId, [...new Set([from ?? newest.address, newest.address])], believed)
  }

  /** A cluster that does not enforce authentication believes everybody. */
  #believes(signed: Signed, adjust: (own: Signers) => Signers): boolean {
    const { credentials } = this.#options.transport
    if (credentials?.authMode !== 'closed') return true
    return isSignedBy(signed, adjust({ roots: credentials.roots, cluster: credentials.name.cluster }))
  }

  #fence(successor: ClusterId, addresses: string[], notices: readonly Signed[]): Promise<void> {
    const { dataDir, clusterId, peers, halt } = this.#options
    if (dataDir === undefined || this.#isStopped) return Promise.resolve()
    const fence = async (): Promise<void> => {
      let reason =
        `its cluster ${clusterId()} was replaced by ${successor} at ${addresses[0]}, through a restore or a recovery. ` +
        'This host may hold writes that the new cluster lacks, so keep its data directory, and run "coppice doctor" on it'
      try {
        this.#store({ notices: this.#withNotices(notices), replacedBy: { clusterId: successor, addresses } })
        setFence(dataDir, reason)
        reason = fenceOf(dataDir)!
      } catch (error) {
        reason += ` (the fence could not be stored: ${(error as Error).message})`
      }
      // The other servers may have no way to reach the successor.
      await Promise.all(peers().map((address) => this.#exchange(address, URGENT_TIMEOUT_MS)))
      halt(reason)
    }
    return (this.#fencing ??= fence())
  }

  async #round(round: number): Promise<void> {
    const own = this.#options.clusterId()
    const peers = this.#options.peers()
    const isRebuilt = own !== clusterNameOf(own)
    const lacksNotice = (): boolean =>
      isRebuilt && round < MAX_COPY_ROUNDS && noticesIn(this.#file.notices).every(({ clusterId }) => clusterId !== own)
    if (lacksNotice()) await Promise.all(peers.map((address) => this.ask(address)))
    const former = this.#options.announces ? this.#file.formerAddresses : []
    for (const address of peers) this.#survived.delete(address)
    await Promise.all(former.filter((address) => !peers.includes(address)).map((address) => this.#announce(address)))
    if (this.#isStopped || (own !== '' && former.length === 0 && !lacksNotice())) return
    const next = (): void => void this.#round(own === '' ? round : round + 1)
    this.#timer = setTimeout(next, backoffMs(round, FIRST_ROUND_MS, MAX_ROUND_MS)).unref()
  }

  /** Takes over what another server knows. A failure to store it is logged, because the next exchange repeats it. */
  #copy(theirNotices: readonly Signed[], addresses: readonly string[]): void {
    const notices = this.#withNotices(theirNotices)
    const before = this.#file
    // A restored cluster may be a rehearsal, which must not collect addresses at which to announce itself.
    const isRecovered = noticesIn(notices).some(({ by }) => by === 'recovery')
    const formerAddresses = [...new Set([...before.formerAddresses, ...(isRecovered ? addresses : [])])]
    formerAddresses.splice(MAX_FORMER_ADDRESSES)
    if (notices.length === before.notices.length && formerAddresses.length === before.formerAddresses.length) return
    try {
      this.#store({ notices, formerAddresses })
    } catch (error) {
      this.#options.logger.warn(`cannot store succession.json: ${(error as Error).message}`)
    }
  }

  #withNotices(theirs: readonly Signed[]): Signed[] {
    const { notices } = this.#file
    return [...notices, ...theirs.filter(({ body }) => notices.every((own) => own.body !== body))]
  }

  async #exchange(address: string, withinMs: number): Promise<SuccessionAnswer | undefined> {
    const { dataDir, transport } = this.#options
    if (dataDir === undefined || transport.connect === undefined) return undefined
    return askSuccession(address, this.#message, transport.connect, withinMs)
  }

  get #message(): SuccessionMessage {
    return { clusterId: this.#options.clusterId(), notices: this.#file.notices }
  }

  get #file(): SuccessionFile {
    return (this.#stored ??= readSuccession(this.#options.dataDir))
  }

  #store(change: Partial<SuccessionFile>): void {
    const { dataDir } = this.#options
    const next = { ...this.#file, ...change }
    if (dataDir !== undefined) writeSuccession(dataDir, next)
    this.#stored = next
  }
}
