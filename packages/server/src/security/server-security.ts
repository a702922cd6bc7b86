// The network security of one server: a transport that uses its certificates, their renewal, and changes of the
// authentication mode at run time.
import { finished } from 'node:stream/promises'
import { describeFinding } from '@coppice/monitoring/diagnostics'
import { isReachable, openTo } from '@coppice/monitoring/internal/helpers'
import type { KeptCertificates } from './authority/keep-certificates.js'
import type { SharedClientTrust } from './authority/settings/share-client-trust.js'
import type { AdminClient } from '@coppice/clerk'
import { parseHostPort, type ConfigState } from '@coppice/protocol'
import { Credentials, secureDial, type CertificateName, type Transport } from '@coppice/runtime'
import {
  HttpError,
  jsonEndpoint,
  plainTransport,
  router,
  secureTransport,
  sendJson,
  type ClientTrust,
  type Endpoint,
  type ListenOptions,
  type Logger,
  type OnRequest,
} from '@coppice/runtime/server'
import type * as z from 'zod'
import { certificateAudit } from './audit-requests.js'
import { ChangingTransport } from './changing-transport.js'
import { answerDialBack, DIAL_BACK_PATH, dialBackSchema } from './dial-back.js'
import { authModeNameOf, certificateSchema, closeSchema, type AuthModeName, type SecurityAnswer } from './messages.js'
import { checkClientCa, checkServerIsNoUser } from './certificates/client-ca.js'
import { PendingRequest } from './secure/pending-request.js'
import { recordExternalCertificates } from './certificates/external-certificates.js'
import { checkTlsSan } from './certificates/first-certificates.js'
import { ExitError, EXIT } from '../base/exit.js'
import type { ServerOptions } from '../start/options.js'

export interface ServerSecurityOptions extends Pick<
  ServerOptions,
  'id' | 'dataDir' | 'certificates' | 'allowOrigins' | 'tlsMinVersion' | 'tlsSan'
> {
  readonly configServers: readonly { readonly address: string }[]
  readonly logger: Logger
  readonly etcdClientCa?: string | undefined
  readonly etcdClientCertAuth?: boolean | undefined
}
/** The parts of a running server that this class uses. */
interface Running {
  readonly address: string
  readonly advertised?: string | undefined
  readonly configServers?: (() => readonly string[]) | undefined
  readonly register?: (() => ConfigState | undefined) | undefined
  readonly stopped: Promise<unknown>
}

const NO_CLIENT_TRUST: ClientTrust = { cas: '', requiresCertificate: false }

export class ServerSecurity {
  readonly #options: ServerSecurityOptions
  readonly #transport: ChangingTransport
  readonly #audit: ReturnType<typeof certificateAudit>
  #credentials: Credentials | undefined
  /** The certificate request of a server that has no certificate yet. */
  #pending: Promise<PendingRequest> | undefined
  #kept: KeptCertificates | undefined
  #trust: SharedClientTrust | undefined
  /** The server's client of its own cluster, which authenticates with the server's certificate. */
  #cluster: AdminClient | undefined
  #running: Running | undefined
  /** The host of the address that the server advertises; undefined until it runs. */
  #host: string | undefined

  private constructor(options: ServerSecurityOptions) {
    this.#options = options
    this.#audit = certificateAudit(
      options.id,
      options.dataDir,
      options.logger,
      () => this.#state.ca,
      () => this.#clientTrust,
    )
    this.#transport = new ChangingTransport(plainTransport(this.#listenOptions))
  }

  static async open(options: ServerSecurityOptions): Promise<ServerSecurity> {
    const security = new ServerSecurity(options)
    const { certificates, dataDir, tlsSan } = options
    if (tlsSan !== undefined && certificates !== undefined)
      throw new ExitError(EXIT.usage, '--tls-san cannot be combined with --cert: have your CA add the names')
    if (tlsSan !== undefined) await checkTlsSan(tlsSan)
    if (options.etcdClientCa !== undefined) checkClientCa(options.etcdClientCa, 'etcdClientCa')
    const credentials = certificates === undefined ? Credentials.open(dataDir) : Credentials.ofFiles(certificates)
    if (credentials !== undefined && options.etcdClientCa !== undefined)
      checkServerIsNoUser(credentials, options.etcdClientCa)
    // If a certificate exists but authentication is still disabled (`open`), the server crashed after storing its first
    // certificate and before storing the new mode. Complete that change.
    if (credentials?.authMode === 'open') credentials.setAuthMode('both')
    if (credentials !== undefined) await security.#use(credentials)
    return security
  }

  /**
   * Starts a server with this object's transport, and manages the server's certificates until the server has stopped.
   */
  async through<T extends Running>(start: (transport: Transport) => Promise<T>): Promise<T> {
    const running = await start(this.#transport).catch((error: unknown) => {
      this.#close()
      throw error
    })
    // The server has locked its data directory by now.
    recordExternalCertificates(this.#options.dataDir, this.#options.certificates)
    this.#running = running
    this.#host = parseHostPort(running.advertised ?? '')?.host
    this.#startSharing()
    void running.stopped.then(() => this.#close())
    if (this.#credentials === undefined && isReachable(running.address))
      this.#options.logger.warn(describeFinding(openTo([running.address])))
    return running
  }

  #startSharing(): void {
    this.#kept?.check()
    this.#trust?.start()
  }

  #close(): void {
    this.#trust?.close()
    this.#transport.close()
    this.#kept?.close()
    this.#cluster?.close()
  }

  async #use(credentials: Credentials): Promise<void> {
    await this.#keep(credentials)
    await this.#transport.become(secureTransport(credentials, this.#listenOptions))
    this.#credentials = credentials
  }

  async #keep(credentials: Credentials): Promise<void> {
    const { keepCertificates } = await import('./authority/keep-certificates.js')
    const { SharedClientTrust } = await import('./authority/settings/share-client-trust.js')
    const { connectAdmin } = await import('@coppice/clerk')
    const { dataDir, logger, certificates, etcdClientCa, etcdClientCertAuth } = this.#options
    const log = (message: string): void => logger.warn(message)
    const given = this.#options.configServers.map(({ address }) => address)
    const configServers = (): readonly string[] => this.#running?.configServers?.() ?? given
    const cluster = connectAdmin(given, {}, Object.assign(secureDial({ credentials }), { servers: { configServers } }))
    this.#cluster = cluster
    const flags = { cas: etcdClientCa, requiresCertificate: etcdClientCertAuth }
    this.#trust = new SharedClientTrust({ dataDir, credentials, cluster, configServers, flags, log })
    if (certificates !== undefined) return
    this.#kept = await keepCertificates({
      dataDir,
      credentials,
      cluster,
      configServers,
      register: () => this.#running?.register?.(),
      addNames: this.#options.tlsSan,
      host: () => this.#host,
      log,
    })
  }

  get #listenOptions(): ListenOptions {
    const { allowOrigins, tlsMinVersion } = this.#options
    return { requests: this.#answer, allowOrigins, tlsMinVersion, clientTrust: this.#trust }
  }

  readonly #answer: OnRequest = (request, response, asker) => {
    this.#audit(request, response, asker.peer)
    return this.#ownRequests(request, response, asker) || (this.#kept?.requests(request, response, asker) ?? false)
  }

  readonly #ownRequests = router((path) => {
    switch (path) {
      case '/door':
        return { methods: ['GET', 'POST'], handle: ({ response }) => sendJson(response, this.#state) }
      case '/request':
        return jsonEndpoint(() => this.#requestCertificate())
      case '/certificate':
        return this.#certificateEndpoint()
      case '/close':
        return validating(closeSchema, async (_, peer) => this.#enforce(peer))
      case DIAL_BACK_PATH:
        return this.#dialBackEndpoint()
      case '/client-ca':
        return {
          methods: ['GET'],
          handle: ({ response }) => sendJson(response, { ...this.#clientTrust, sources: this.#trust?.sources }),
        }
      default:
        return this.#trust?.endpointOf(path)
    }
  })

  /** Only the servers that admit new hosts dial them. */
  #dialBackEndpoint(): Endpoint | undefined {
    const [cluster, credentials] = [this.#cluster, this.#credentials]
    if (cluster === undefined || credentials?.name.role !== 'config') return undefined
    return validating(dialBackSchema, (asked, peer) => answerDialBack(asked, cluster, credentials, peer))
  }

  async #requestCertificate(): Promise<object> {
    if (this.#credentials !== undefined) throw new HttpError(409, `${this.#options.id} already has a certificate`)
    this.#pending ??= PendingRequest.make(this.#options.dataDir)
    return { request: (await this.#pending).text }
  }

  /** Creates the endpoint for one request that installs the server's first certificate. */
  #certificateEndpoint(): Endpoint {
    let installed: Credentials | undefined
    const endpoint = validating(certificateSchema, async (certificate) => {
      installed = (await this.#pending)?.certified(certificate)
      this.#pending = undefined
      return this.#state
    })
    return {
      ...endpoint,
      handle: async (exchange) => {
        await endpoint.handle(exchange)
        // Switch the transport only after the response has been sent, because the request's connection belongs to the
        // old listener.
        await finished(exchange.response).catch(() => undefined)
        // A failure to switch the listener can no longer be reported to the client. It is left unhandled, so that it
        // ends the process.
        if (installed !== undefined) void this.#use(installed).then(() => this.#startSharing())
      },
    }
  }

  #enforce(peer: CertificateName | undefined): SecurityAnswer {
    if (peer === undefined || peer.role === 'client')
      throw new HttpError(403, 'this request requires the certificate of a server of this cluster')
    this.#credentials?.setAuthMode('closed')
    return this.#state
  }

  get #clientTrust(): ClientTrust {
    return this.#trust?.current ?? NO_CLIENT_TRUST
  }

  get #state(): SecurityAnswer & { readonly authMode: AuthModeName } {
    const { authMode = 'open', rootFingerprints = [] } = this.#credentials ?? {}
    const names = [...(this.#kept?.names() ?? [])]
    const state = {
      id: this.#options.id,
      authMode: authModeNameOf(authMode),
      door: authMode,
      ca: [...rootFingerprints],
    }
    return names.length === 0 ? state : { ...state, names }
  }
}

/** Creates a JSON endpoint that validates its requests. The certificate code is loaded with the first request. */
function validating<T extends z.ZodType>(
  schema: T,
  answer: (body: z.infer<T>, peer: CertificateName | undefined) => Promise<object>,
): Endpoint {
  return jsonEndpoint(async (body, peer) =>
    (await import('./authority/http-answers.js')).answering(schema, answer)(body, peer),
  )
}
