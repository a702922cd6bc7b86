// The network security of one server: a transport that uses its certificates, their renewal, and changes of the
// authentication mode at run time.
import { finished } from 'node:stream/promises'
import { describeFinding } from '@coppice/monitoring/diagnostics'
import { isReachable, openTo } from '@coppice/monitoring/internal/helpers'
import type { KeptCertificates } from './authority/keep-certificates.ts'
import type { SharedClientTrust } from './authority/settings/share-client-trust.ts'
import type { AdminClient } from '@coppice/clerk'
import { parseHostPort, type ConfigState } from '@coppice/protocol'
import type { SecurityAnswer } from '@coppice/protocol/internal/routes'
import { Credentials, secureDial, type Transport } from '@coppice/runtime'
import {
  HttpError,
  plainTransport,
  secureTransport,
  sendJson,
  questionOf,
  tokenlessRouter,
  type ClientTrust,
  type ListenOptions,
  type Logger,
  type OnRequest,
  type Exchange,
} from '@coppice/runtime/server'
import { certificateAudit } from './audit-requests.ts'
import { ChangingTransport } from './changing-transport.ts'
import { dialBackRouter } from './dial-back.ts'
import { authModeNameOf, certificateSchema, emptySchema, type AuthModeName } from './messages.ts'
import { checkClientCa, checkServerIsNoUser } from './certificates/client-ca.ts'
import { PendingRequest } from './secure/pending-request.ts'
import { recordExternalCertificates } from './certificates/external-certificates.ts'
import { checkTlsSan } from './certificates/first-certificates.ts'
import { ExitError, EXIT } from '../base/exit.ts'
import type { ServerOptions } from '../start/options.ts'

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
    const { keepCertificates } = await import('./authority/keep-certificates.ts')
    const { SharedClientTrust } = await import('./authority/settings/share-client-trust.ts')
    const { connectAdmin } = await import('@coppice/clerk')
    const { dataDir, logger, certificates, etcdClientCa, etcdClientCertAuth } = this.#options
    const log = (message: string): void => logger.warn(message)
    const given = this.#options.configServers.map(({ address }) => address)
    const configServers = (): readonly string[] => this.#running?.configServers?.() ?? given
    const cluster = connectAdmin(given, {}, Object.assign(secureDial({ credentials }), { servers: { configServers } }))
    this.#cluster = cluster
    const flags = { cas: etcdClientCa, requiresCertificate: etcdClientCertAuth }
    this.#trust = new SharedClientTrust({ dataDir, credentials, cluster, configServers, flags, log })
    this.#routers.push(this.#trust.requests)
    // Only the servers that admit new hosts dial them.
    if (credentials.name.role === 'config') this.#routers.push(dialBackRouter(cluster, credentials))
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
    this.#routers.push(this.#kept.requests)
  }

  get #listenOptions(): ListenOptions {
    const { allowOrigins, tlsMinVersion } = this.#options
    return { requests: this.#answer, allowOrigins, tlsMinVersion, clientTrust: this.#trust }
  }

  readonly #answer: OnRequest = (request, response, asker) => {
    const isTaken = this.#routers.some((take) => take(request, response, asker))
    // No handler has run further than to its first wait, so the audit sees the state before the request.
    if (isTaken) this.#audit(request, response, asker.peer)
    return isTaken
  }

  /** Further routes are added when the server has a certificate. */
  readonly #routers = [
    tokenlessRouter({
      '/door': () => this.#state,
      '/client-ca': () => ({ ...this.#clientTrust, sources: this.#trust?.sources }),
      '/request': (exchange) => this.#requestCertificate(exchange),
      '/certificate': (exchange) => this.#installCertificate(exchange),
      '/close': async (exchange) => {
        await questionOf(exchange, emptySchema)
        this.#credentials?.setAuthMode('closed')
        return this.#state
      },
    }),
  ]

  async #requestCertificate(exchange: Exchange): Promise<{ request: string }> {
    await questionOf(exchange, emptySchema)
    if (this.#credentials !== undefined) throw new HttpError(409, `${this.#options.id} already has a certificate`)
    this.#pending ??= PendingRequest.make(this.#options.dataDir)
    return { request: (await this.#pending).text }
  }

  /** Installs the server's first certificate. */
  async #installCertificate(exchange: Exchange): Promise<void> {
    const certificate = await questionOf(exchange, certificateSchema)
    const installed = (await this.#pending)?.certified(certificate)
    this.#pending = undefined
    sendJson(exchange.response, this.#state)
    // Switch the transport only after the response has been sent, because the request's connection belongs to the old
    // listener.
    await finished(exchange.response).catch(() => undefined)
    // A failure to switch the listener can no longer be reported to the client. It is left unhandled, so that it ends
    // the process.
    if (installed !== undefined) void this.#use(installed).then(() => this.#startSharing())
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
