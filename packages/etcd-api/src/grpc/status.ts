// The header blocks of gRPC responses.
import { encodeHeaders } from '@coppice/runtime/server'
import { CANCELED, Code, SERVER_STOPPED, type EtcdError } from '../errors.ts'

const HEADERS = { ':status': '200', 'content-type': 'application/grpc' }
/** Several gRPC libraries accept only 8 KiB of trailers. */
const MAX_TEXT_CHARS = 2_000

export const RESPONSE_HEADERS = encodeHeaders(HEADERS)
export const OK_TRAILERS = encodeHeaders({ 'grpc-status': '0' })
const COMMON_TRAILERS = new Map([CANCELED, SERVER_STOPPED].map((error) => [error, encodeError(error, false)]))

/**
 * Encodes an error as trailers, or as the only header block of a response. `grpc-message` must be etcd's exact text, so
 * Coppice's details are sent in a separate trailer.
 */
export function errorBlock(error: EtcdError, isOnlyBlock: boolean): Uint8Array {
  return (isOnlyBlock ? undefined : COMMON_TRAILERS.get(error)) ?? encodeError(error, isOnlyBlock)
}

function encodeError({ code, message, details }: EtcdError, isOnlyBlock: boolean): Uint8Array {
  return encodeHeaders({
    ...(isOnlyBlock ? HEADERS : {}),
    ...(code === Code.UNIMPLEMENTED ? { 'grpc-accept-encoding': 'identity,gzip' } : {}),
    'grpc-status': String(code),
    'grpc-message': percentEncoded(message),
    ...(details === undefined ? {} : { 'coppice-details': percentEncoded(details) }),
  })
}

function percentEncoded(text: string): string {
  const encode = (part: string): string => Buffer.from(part).toString('hex').toUpperCase().replace(/../g, '%$&')
  return text
    .slice(0, MAX_TEXT_CHARS)
    .trim()
    .replace(/[^ -$&-~]+/g, encode)
}
