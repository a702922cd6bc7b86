// The way into one server and out of it: a transport by the certificates in its data directory, what
// keeps those fresh, and the change of its door while it runs.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { finished } from 'node:stream/promises'
import { wordsOfFinding } from '@coppice/lookout/words'
import type { KeptCertificates } from '@coppice/authority'
import { parseHostPort } from '@coppice/protocol'
import { Credentials, type CertificateName, type Transport } from '@coppice/runtime'
import {
  plainTransport,
  secureTransport,
  type ListenOptions,
  type Logger,
  type OnRequest,
} from '@coppice/runtime/server'
import { certificateAudit } from './audit-requests.js'
import { ChangingTransport } from './changing-transport.js'
import { certificateSchema, closeSchema, type DoorAnswer } from './messages.js'
import { isReachable, openTo } from './open-doors.js'
import { OwnCluster } from './own-cluster.js'
import { PendingRequest } from './pending-request.js'
import { recordExternalCertificates } from './external-certificates.js'

const OWN_PATHS = new Set(['/request', '/certificate', '/close'])

export interface DoorwayOptions {
  readonly id: string
  readonly dataDir: string
  readonly configServers: readonly { readonly address: string }[]
  /** Certificates that somebody else makes and renews, as paths; none: those in `dataDir`. */
  readonly certificates?: { readonly ca: string; readonly cert: string; readonly key: string } | undefined
  /** Web pages that may speak with the server, as https://HOST. */
  readonly allowOrigins?: readonly string[] | undefined
  readonly logger: Logger
}
/** A server that runs, as far as its door is concerned. */
interface Running {
  readonly address: string
  readonly advertised?: string | undefined
  readonly stopped: Promise<unknown>
}

export class Doorway {
  readonly #options: DoorwayOptions
  readonly #transport: ChangingTransport
  readonly #audit: ReturnType<typeof certificateAudit>
  #credentials: Credentials | undefined
  /** While the door is open. */
  #pending: Promise<PendingRequest> | undefined
  #kept: KeptCertificates | undefined
  #cluster: OwnCluster | undefined
  /** The host of the address that the server advertises; undefined until it runs. */
  #host: string | undefined

  private constructor(options: DoorwayOptions) {
    this.#options = options
    this.#audit = certificateAudit(options.id, options.dataDir, options.logger, () => this.#state.ca)
    this.#transport = new ChangingTransport(plainTransport(this.#listenOptions))
  }

  static async open(options: DoorwayOptions): Promise<Doorway> {
    const doorway = new Doorway(options)
    const { certificates, dataDir } = options
    const credentials = certificates === undefined ? Credentials.open(dataDir) : Credentials.ofFiles(certificates)
    // A crash came between the certificate of an open server and its door.
    if (credentials?.door === 'open') credentials.setDoor('both')
    if (credentials !== undefined) await doorway.#use(credentials)
    return doorway
  }

  /** Starts a server that others reach through here, until it has stopped. */
  async through<T extends Running>(start: (transport: Transport) => Promise<T>): Promise<T> {
    const running = await start(this.#transport)
    // The server has locked its data directory by now.
    recordExternalCertificates(this.#options.dataDir, this.#options.certificates)
    this.#host = parseHostPort(running.advertised ?? '')?.host
    this.#kept?.check()
    void running.stopped.then(() => {
      this.#kept?.close()
      this.#cluster?.close()
    })
    if (this.#credentials === undefined && isReachable(running.address))
      this.#options.logger.warn(wordsOfFinding(openTo([running.address])))
    return running
  }

  async #use(credentials: Credentials): Promise<void> {
    if (this.#options.certificates === undefined) await this.#keep(credentials)
    await this.#transport.become(secureTransport(credentials, this.#listenOptions))
    this.#credentials = credentials
  }

  async #keep(credentials: Credentials): Promise<void> {
    const { keepCertificates } = await import('@coppice/authority')
    const { dataDir, configServers, logger } = this.#options
    const cluster = await OwnCluster.open(
      configServers.map(({ address }) => address),
      credentials,
    )
    this.#cluster = cluster
    this.#kept = await keepCertificates({
      dataDir,
      credentials,
      cluster,
      configServers: () => cluster.configServers,
      host: () => this.#host,
      log: (words) => logger.warn(words),
    })
  }

  get #listenOptions(): ListenOptions {
    return { requests: this.#answer, allowOrigins: this.#options.allowOrigins }
  }

  readonly #answer: OnRequest = (request, response, asker) => {
    this.#audit(request, response, asker.peer)
    // Asked of open servers by every "coppice status": they have no use for more than this.
    if (request.url === '/door') response.end(JSON.stringify(this.#state))
    else if (OWN_PATHS.has(request.url ?? '')) void this.#answerOwn(request, response, asker.peer)
    else return this.#kept?.requests(request, response, asker) ?? false
    return true
  }

  async #answerOwn(request: IncomingMessage, response: ServerResponse, peer?: CertificateName): Promise<void> {
    const { answerHttp, answering, Refusal } = await import('@coppice/authority')
    let got: Credentials | undefined
    const answers = {
      '/request': async () => {
        if (this.#credentials !== undefined) throw new Refusal(409, `${this.#options.id} already has a certificate`)
        this.#pending ??= PendingRequest.make(this.#options.dataDir)
        return { request: (await this.#pending).text }
      },
      '/certificate': answering(certificateSchema, async (certificate) => {
        got = (await this.#pending)?.certified(certificate)
        this.#pending = undefined
        return this.#state
      }),
      '/close': answering(closeSchema, async () => {
        if (peer === undefined || peer.role === 'client')
          throw new Refusal(403, 'this request requires the certificate of a server of this cluster')
        this.#credentials?.setDoor('closed')
        return this.#state
      }),
    }
    await answerHttp(answers, request, response, peer)
    // The way by which the answer leaves ends with the old listener.
    await finished(response).catch(() => undefined)
    if (got !== undefined) await this.#use(got)
  }

  get #state(): DoorAnswer {
    const { door = 'open', rootFingerprints = [] } = this.#credentials ?? {}
    return { id: this.#options.id, door, ca: [...rootFingerprints] }
  }
}
