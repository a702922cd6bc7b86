// The lines of a JSON stream, and the HTTP status of an error, as etcd's gateway has them.
import { STATUS_CODES } from 'node:http'
import { Code, type EtcdError } from '../errors.ts'
import type { Method } from '../services/method.ts'

const HTTP_STATUS: Readonly<Record<number, number>> = {
  [Code.INVALID_ARGUMENT]: 400,
  [Code.DEADLINE_EXCEEDED]: 504,
  [Code.NOT_FOUND]: 404,
  [Code.PERMISSION_DENIED]: 403,
  [Code.RESOURCE_EXHAUSTED]: 429,
  [Code.FAILED_PRECONDITION]: 400,
  [Code.OUT_OF_RANGE]: 400,
  [Code.UNIMPLEMENTED]: 501,
  [Code.UNAVAILABLE]: 503,
  [Code.UNAUTHENTICATED]: 401,
}

export function httpStatusOf({ code }: EtcdError): number {
  return HTTP_STATUS[code] ?? 500
}

export function resultLine(method: Method, response: object): string {
  return `${JSON.stringify({ result: method.response.toJson(response) })}\n`
}

/** The last line of a stream that has failed. */
export function errorLine(failure: EtcdError): string {
  const { code, message } = failure
  const status = httpStatusOf(failure)
  const error = { grpc_code: code, http_code: status, message, http_status: STATUS_CODES[status] }
  return `${JSON.stringify({ error })}\n`
}

/** Yields whole lines, each with its line end. */
export function* linesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    end = bytes.indexOf(0x0a, start) + 1 || bytes.length
    yield bytes.subarray(start, end)
  }
}
