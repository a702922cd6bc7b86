// The options that a config server and a replica have in common.
import { dialProblem, parseHostPort, textOfHostPort } from '@coppice/protocol'
import { Credentials } from '@coppice/runtime'
import type { Logger } from '@coppice/runtime/server'

/** The options that every server takes. */
export interface ServerOptions {
  /** The name of this server, unique in the cluster. */
  readonly id: string
  /** The HOST:PORT to listen on. */
  readonly listen: string
  /** The HOST:PORT at which others reach this server. Default: `listen`. */
  readonly advertise?: string | undefined
  /** The host to bind instead of that of `listen`, such as 0.0.0.0. The port and the advertised address stay the same. */
  readonly bind?: string | undefined
  /** The data directory, which belongs to this server alone. */
  readonly dataDir: string
  /** The cluster's first group. Default: `main`. */
  readonly group?: string | undefined
  /** Default: JSON lines on stderr, at the level `info`. */
  readonly logger?: Logger | undefined
  /** Paths of certificates that an external CA issues and renews. Default: the certificates in `dataDir`, if any. */
  readonly certificates?: { readonly ca: string; readonly cert: string; readonly key: string } | undefined
  /** Origins (https://HOST) of the web pages that may connect to this server. */
  readonly allowOrigins?: readonly string[] | undefined
  /** The oldest version of TLS that clients may use. Servers use 1.3 among themselves. Default: 1.3. */
  readonly tlsMinVersion?: '1.2' | '1.3' | undefined
  /** Host names and IP addresses to add to the certificates that the cluster issues to its servers. */
  readonly tlsSan?: readonly string[] | undefined
}

/** The addresses to bind and to advertise. `registered` is a config server's own entry in its list of peers. */
export function addressesOf(
  { listen, advertise, bind }: ServerOptions,
  registered?: string,
): Pick<ServerOptions, 'listen' | 'advertise'> {
  const at = parseHostPort(listen)
  if (bind === undefined || at === undefined) return { listen, advertise }
  const named = registered ?? listen
  return {
    listen: textOfHostPort({ host: bind, port: at.port }),
    advertise: advertise ?? (dialProblem(named) === undefined ? named : undefined),
  }
}

/** The certificate that the server presents to others, or undefined if it has none. */
export function credentialsOf({ dataDir, certificates }: ServerOptions): Credentials | undefined {
  return certificates === undefined ? Credentials.open(dataDir) : Credentials.ofFiles(certificates)
}
