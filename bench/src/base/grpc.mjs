// A client of etcd's API over node:http2. Messages are given by field number, as in fleet/grpc-client.mjs.
import { connect } from 'node:http2'
import { frame, messagesTo } from '../fleet/grpc-client.mjs'

const CALL_TIMEOUT_MS = 60_000
/** The size to which Go's client grows its flow-control windows. */
const WINDOW_BYTES = 16 * 2 ** 20

export class GrpcClient {
  #address
  #credentials
  #session

  /** With `credentials.ca`, the client uses TLS. It sends `credentials.token` with each call. */
  constructor(address, credentials = {}) {
    this.#address = address
    this.#credentials = credentials
  }

  /** Calls a method such as `KV/Put`, and resolves with the fields of its response. */
  call(method, request, timeoutMs = CALL_TIMEOUT_MS) {
    return new Promise((resolve, reject) => {
      const stream = this.#open(method, resolve, reject)
      stream.setTimeout(timeoutMs, () => stream.destroy(new Error(`${method} has timed out`)))
      stream.end(frame(request))
    })
  }

  /** Passes the events of each response to `isDone`, until that returns true. The first response has none. */
  watch(request, isDone) {
    return new Promise((resolve, reject) => {
      const onResponse = ({ 4: canceled, 11: events = [] }) => {
        if (canceled?.[0]) return stream.destroy(new Error('the server has canceled a watch'))
        if (!isDone(events)) return
        resolve()
        stream.destroy()
      }
      const stream = this.#open('Watch/Watch', onResponse, reject)
      stream.setTimeout(CALL_TIMEOUT_MS, () => stream.destroy(new Error('a watch has timed out')))
      stream.on('close', () => reject(new Error('a watch has ended early')))
      stream.write(frame({ 1: request }))
    })
  }

  close() {
    this.#session?.destroy()
  }

  #open(method, onMessage, onError) {
    const path = `/${method.startsWith('Lock/') ? 'v3lockpb' : 'etcdserverpb'}.${method}`
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' }
    if (this.#credentials.token !== undefined) headers.token = this.#credentials.token
    let status = {}
    const onHeaders = (received) => void (status = received)
    const onClose = () => {
      if (status['grpc-status'] !== '0') onError(new Error(`${method}: ${status['grpc-message'] ?? 'no status'}`))
    }
    const stream = this.#connected().request(headers).on('response', onHeaders).on('trailers', onHeaders)
    return stream.on('data', messagesTo(onMessage)).on('error', onError).on('close', onClose)
  }

  #connected() {
    if (this.#session === undefined || this.#session.destroyed || this.#session.closed) {
      const { ca } = this.#credentials
      const options = { ca, maxSessionMemory: 1_024, settings: { initialWindowSize: WINDOW_BYTES } }
      this.#session = connect(`${ca === undefined ? 'http' : 'https'}://${this.#address}`, options, (session) => {
        if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES)
      })
      // An error of the session also fails its streams.
      this.#session.on('error', () => undefined)
    }
    return this.#session
  }
}
