// HTTP requests on the port of a server that are no links, and who sends them.
import type { IncomingMessage, ServerResponse } from '../process/node-types.js'
import type { CertificateName } from '../tls/certificate-name.js'

/** What a connection has shown of whoever asks by HTTP. */
export interface Asker {
  /** Who it has proved to be by its certificate. */
  readonly peer?: CertificateName | undefined
  readonly secure: boolean
  /**
   * The server was called by an address, or by a name that it knows. Under another name the page of a
   * stranger may ask, in the browser of somebody who can reach this server.
   */
  readonly byOwnName: boolean
}

/** Answers an HTTP request; false: there is nothing at its path here. */
export type OnRequest = (request: IncomingMessage, response: ServerResponse, asker: Asker) => boolean
