// The certificate management of one server process: it renews its own certificate, and handles the requests of other
// servers.
import type { ConfigState } from '@coppice/protocol'
import type { CertificateName, Credentials } from '@coppice/runtime'
import { HttpError, questionOf, tokenlessRouter, type OnRequest, type TokenlessHandlers } from '@coppice/runtime/server'
import { Authority } from './ca/authority.ts'
import { clientCertificateSchema } from './x509/client-certificate.ts'
import { readClientTrust } from './settings/client-trust.ts'
import { HandOver } from './ca/hand-over.ts'
import { answerJoin } from './issuing/join-answer.ts'
import { exchangeSchema, joinSchema, renewNowSchema, renewSchema } from './messages.ts'
import type { ClusterClient } from './ports.ts'
import { answerReissue, reissueSchema } from './issuing/reissue.ts'
import { answerRenew } from './issuing/renew-answer.ts'
import { currentNames } from './settings/names.ts'
import { Renewal } from './issuing/renewal.ts'
import { namesMessageSchema, SharedNames } from './settings/share-names.ts'

/** The options of `keepCertificates`. */
export interface CertificatesOptions {
  /** The server's data directory, where a config server also stores the CA. */
  readonly dataDir: string
  readonly credentials: Credentials
  readonly cluster: ClusterClient
  /** host:port of config servers, as they are known now. */
  readonly configServers: () => readonly string[]
  /** A config server's own copy of the register of `main`, once it has one. */
  readonly register?: (() => ConfigState | undefined) | undefined
  /**
   * Returns the host that the server advertises, or undefined while that host is not known. The server's certificate
   * must be valid for this host.
   */
  readonly host?: (() => string | undefined) | undefined
  /** Names that this server adds to the cluster's additional names. */
  readonly addNames?: readonly string[] | undefined
  /** Receives a message about each renewal or its failure. */
  readonly log: (message: string) => void
}

/** The running certificate management of a server. */
export interface KeptCertificates {
  /** The HTTP routes for `secureTransport`: joining, renewal and CA replication. */
  readonly requests: OnRequest
  /** The cluster's additional names, as far as this server knows them. */
  names(): readonly string[]
  /** Call this once the server listens. It updates the additional names, and renews the certificate if that is due. */
  check(): void
  close(): void
}

/** Renews a server's certificate when it is due, and handles the certificate requests of other servers. */
export async function keepCertificates(options: CertificatesOptions): Promise<KeptCertificates> {
  const { dataDir, credentials, configServers, host, log } = options
  const authority = credentials.name.role === 'config' ? await Authority.open(dataDir) : undefined
  authority?.requireIssuerOf(credentials.chain)
  const unsubscribe = authority && credentials.onChange(() => authority.requireIssuerOf(credentials.chain))
  const shared = new SharedNames(options)
  const renewal = new Renewal({ credentials, authority, configServers, host, log, names: () => shared.names })
  const hasNoVote = (): boolean =>
    options.register?.()?.configServers.every(({ id }) => id !== credentials.name.id) === true
  const handOver = authority && new HandOver(authority, { credentials, configServers, hasNoVote, log })
  const answers = {
    ...answersOfAll(options, renewal, shared),
    ...(authority && answersOfConfigServers(options, authority)),
  }
  handOver?.start()
  renewal.start()
  return {
    requests: tokenlessRouter(answers),
    names: () => currentNames(shared.names),
    check: () => {
      renewal.start()
      void shared.catchUp(() => void (renewal.hasNames || renewal.start()))
    },
    close: () => {
      unsubscribe?.()
      handOver?.close()
      shared.close()
      renewal.close()
    },
  }
}

function answersOfAll(
  { credentials, cluster }: CertificatesOptions,
  renewal: Renewal,
  shared: SharedNames,
): TokenlessHandlers {
  return {
    '/certificate-names': async (exchange) => {
      const { names } = await questionOf(exchange, namesMessageSchema)
      if (names.length > 0) {
        shared.merge(names)
        await renewal.followNames()
      }
      return { names: shared.names }
    },
    '/renew-now': async (exchange) => {
      await questionOf(exchange, renewNowSchema)
      await requireVoter(exchange.asker.peer!, cluster)
      await renewal.renew()
      return { serial: credentials.serial }
    },
  }
}

function answersOfConfigServers(
  { dataDir, credentials, cluster, register }: CertificatesOptions,
  authority: Authority,
): TokenlessHandlers {
  return {
    '/join': async (exchange) => {
      const asked = await questionOf(exchange, joinSchema)
      checkReady(authority)
      return {
        ...(await answerJoin(asked, authority, cluster, credentials.authMode)),
        clientTrust: readClientTrust(dataDir),
      }
    },
    '/renew': async (exchange) => {
      const asked = await questionOf(exchange, renewSchema)
      checkReady(authority)
      return answerRenew(asked, authority)
    },
    '/reissue': async (exchange) => {
      const asked = await questionOf(exchange, reissueSchema)
      checkReady(authority)
      return answerReissue(asked, exchange.asker.peer!, authority, register?.())
    },
    '/client-certificate': async (exchange) => {
      const { id, request, lifetimeMs } = await questionOf(exchange, clientCertificateSchema)
      checkReady(authority)
      return { chain: await authority.issueForClient(request, id, lifetimeMs ?? Infinity), roots: authority.roots }
    },
    '/authority': async (exchange) => {
      const asked = await questionOf(exchange, exchangeSchema)
      const peer = exchange.asker.peer!
      await requireVoter(peer, cluster)
      if (authority.leavesOut(peer.id)) throw new HttpError(403, `${peer.id} was excluded when the CA was replaced`)
      if (asked.authority !== null) await authority.adopt(asked.authority)
      return { authority: authority.texts ?? null }
    },
  }
}

function checkReady(authority: Authority): void {
  if (!authority.ready)
    throw new HttpError(503, 'this config server has not received the CA yet; ask another config server')
}

/**
 * Throws unless the caller is a current config server. A certificate with the role `config` is not enough, because an
 * idle config server has such a certificate too. The caller's id must therefore also be in the cluster's list of
 * config servers.
 */
async function requireVoter(peer: CertificateName, cluster: ClusterClient): Promise<void> {
  const { state } = await cluster.getGroup()
  if (!state.configServers.some(({ id }) => id === peer.id))
    throw new HttpError(403, `${peer.id} is not one of the config servers`)
}
