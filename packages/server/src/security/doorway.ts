// The network security of one server: a transport that uses its certificates, their renewal, and changes of the
// authentication mode at run time.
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
  /** The paths of certificates from an external CA. Default: the certificates in `dataDir`. */
  readonly certificates?: { readonly ca: string; readonly cert: string; readonly key: string } | undefined
  /** The origins of web pages that may connect to the server, as https://HOST. */
  readonly allowOrigins?: readonly string[] | undefined
  readonly logger: Logger
}
/** The parts of a running server that this class uses. */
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
  /** The certificate request of a server that has no certificate yet. */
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
    // The server crashed after it had stored its first certificate and before it had stored the mode.
    if (credentials?.door === 'open') credentials.setDoor('both')
    if (credentials !== undefined) await doorway.#use(credentials)
    return doorway
  }

  /** Starts a server with this transport, and manages its certificates until it has stopped. */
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
    // Every "coppice status" requests this, so it is answered without loading the certificate code.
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
    // Wait for the response, because its connection belongs to the old listener.
    await finished(response).catch(() => undefined)
    if (got !== undefined) await this.#use(got)
  }

  get #state(): DoorAnswer {
    const { door = 'open', rootFingerprints = [] } = this.#credentials ?? {}
    return { id: this.#options.id, door, ca: [...rootFingerprints] }
  }
}
