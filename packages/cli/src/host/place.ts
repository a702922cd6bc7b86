// Where the servers of a machine listen: one host, and two ports of it that are the same on every
// machine unless somebody says otherwise.
import { dialProblem, parseHostPort, textOfHostPort } from '@coppice/protocol'
import { InvalidArgumentError } from 'commander'

const CONFIG_PORT = 7101
/** The config server on all interfaces: where others reach it is found out. */
export const EVERYWHERE = `0.0.0.0:${CONFIG_PORT}`
/** From the port of the config server to that of the replica. */
const REPLICA_OFFSET = 10

export interface Place {
  readonly configServer: string
  readonly replica: string
}

/** HOST or HOST:PORT, of the config server. */
export function placeOption(text: string): Place {
  const given = text.trim()
  const at =
    parseHostPort(given) ?? parseHostPort(`[${given}]:${CONFIG_PORT}`) ?? parseHostPort(`${given}:${CONFIG_PORT}`)
  if (at === undefined) throw new InvalidArgumentError(`"${text}" is neither HOST nor HOST:PORT.`)
  if (at.port + REPLICA_OFFSET > 65_535)
    throw new InvalidArgumentError(`The replica has port + ${REPLICA_OFFSET}; ${at.port} is too high.`)
  const problem = dialProblem(textOfHostPort(at))
  if (problem !== undefined)
    throw new InvalidArgumentError(`${problem}; name the address at which other machines reach this one.`)
  return placeAt(at.host, at.port)
}

/** On the ports that all machines have. */
export function placeAt(host: string, port = CONFIG_PORT): Place {
  return {
    configServer: textOfHostPort({ host, port }),
    replica: textOfHostPort({ host, port: port + REPLICA_OFFSET }),
  }
}
