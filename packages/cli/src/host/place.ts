// The addresses of a host's servers: one host name and two ports, which by default are the same on every host.
import { dialProblem, isEveryInterface, parseHostPort, textOfHostPort } from '@coppice/protocol'
import { REPLICA_PORT_OFFSET } from '@coppice/protocol/internal/helpers'
import { InvalidArgumentError } from 'commander'
import { refuseTaken } from '../base/free-ports.ts'

const CONFIG_PORT = 7101
/**
 * The address that listens on the config server's port on all interfaces. With this address, the address to advertise
 * is detected automatically.
 */
export const EVERYWHERE = `0.0.0.0:${CONFIG_PORT}`

export interface Place {
  readonly configServer: string
  readonly replica: string
}

/** Parses the config server's address: HOST or HOST:PORT. */
export function placeOption(text: string): Place {
  const given = text.trim()
  const at =
    parseHostPort(given) ?? parseHostPort(`[${given}]:${CONFIG_PORT}`) ?? parseHostPort(`${given}:${CONFIG_PORT}`)
  if (at === undefined) throw new InvalidArgumentError(`"${text}" is neither HOST nor HOST:PORT.`)
  if (at.port + REPLICA_PORT_OFFSET > 65_535)
    throw new InvalidArgumentError(
      `Port ${at.port} is too high, because the replica listens on that port + ${REPLICA_PORT_OFFSET}.`,
    )
  const problem = dialProblem(textOfHostPort(at))
  if (problem !== undefined)
    throw new InvalidArgumentError(`${problem}; give the address at which other hosts reach this one.`)
  return placeAt(at.host, at.port)
}

/** Throws unless both ports are free at the address that the servers will bind. */
export function refuseTakenPlace({ configServer, replica }: Place, bind: string | undefined): Promise<void> {
  const addresses = [configServer, replica].map((address) =>
    bind === undefined ? address : textOfHostPort({ host: bind, port: parseHostPort(address)!.port }),
  )
  return refuseTaken(addresses, 'choose other ports with --listen HOST:PORT, or another local address with --bind')
}

/** The names and addresses at which the host's servers are dialed, which their certificates must have. */
export function hostsOf({ replica }: Place, bind: string | undefined): string[] {
  const { host } = parseHostPort(replica)!
  return bind === undefined || isEveryInterface(bind) ? [host] : [host, bind]
}

/** Returns the addresses of a host's two servers, by default on the standard ports. */
export function placeAt(host: string, port = CONFIG_PORT): Place {
  return {
    configServer: textOfHostPort({ host, port }),
    replica: textOfHostPort({ host, port: port + REPLICA_PORT_OFFSET }),
  }
}
