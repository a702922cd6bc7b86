// Connects to a proxy that terminates TLS. The proxy's certificate is verified as a browser would verify it: by host
// name, against the CAs that Node trusts.
import { isIP } from 'node:net'
import { connect } from 'node:tls'
import { parseHostPort } from '@coppice/protocol'
import type { Connect } from '../http/client.ts'
import type { Dial } from '../link/channel.ts'
import { lookup } from '../dns/lookup.ts'
import { limitHandshake } from '../tls/handshake-limit.ts'
import { NotProved } from '../tls/proof.ts'
import { dialWs } from './ws-channel.ts'

/** Makes TLS connections to proxies. `ca`: the PEM of the CAs to trust in place of Node's. */
export function proxyConnect(ca?: string): Connect {
  return (address, signal) =>
    new Promise((resolve, reject) => {
      const at = parseHostPort(address)
      if (at === undefined) throw new Error(`'${address}' is not a valid address; use host:port`)
      const socket = connect({ ...at, lookup, ca, servername: isIP(at.host) === 0 ? at.host : '' })
      limitHandshake(socket, signal)
      socket.once('secureConnect', () => resolve(socket))
      // After the handshake, the socket's new owner handles its errors.
      socket.on('error', (error) => {
        const isUntrusted = Boolean(socket.authorizationError)
        reject(
          isUntrusted
            ? new NotProved(`the certificate of the proxy ${address} is not trusted: ${error.message}`)
            : error,
        )
      })
    })
}

/** Dials WebSockets over TLS connections to proxies (see `proxyConnect`). */
export function proxyDial(ca?: string): Dial {
  const connectTo = proxyConnect(ca)
  return (address, path) => dialWs(address, path, connectTo)
}
