// Lets the client's bundle for browsers leave out the half of the codec that only a server uses.
import { DecodeError } from '../encoding/bytes.ts'

/** Whether the codec includes a server's half. scripts/package/bundle-browser.mjs sets this to false for browsers. */
export const HAS_SERVER_HALF: boolean = true

export function wrongDirection(): never {
  throw new DecodeError('a message has the wrong direction for a client')
}
