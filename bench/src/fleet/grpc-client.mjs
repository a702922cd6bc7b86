// One member of the fleet, through etcd's API. It has one connection, and moves to another server when that or one of
// its streams ends. The watch then resumes after its last revision.
import { setTimeout as sleep } from 'node:timers/promises'
import protobuf from 'protobufjs/minimal.js'
import { GrpcConnection } from './grpc-connection.mjs'

const RETRY_MS = 500
const MAX_ATTEMPTS = 120

export async function grpcClient({ addresses, tls, token, renews }, { id, key, ttlSeconds, prefix, onEvent }) {
  let session
  let sendKeepAlive
  const keepAlive = frame({ 1: id })
  let server = id
  let nextRevision = 0
  /** The callbacks of the keep-alives that have no response yet. */
  const renewals = []
  let onWatching
  const watching = new Promise((resolve) => (onWatching = resolve))

  const open = (path, onMessage, onEnd) => session.open(`/etcdserverpb.${path}`, messagesTo(onMessage), onEnd)
  const onWatchResponse = ({ 1: [header], 11: events = [] }) => {
    nextRevision ||= decode(header)[3][0] + 1
    onWatching()
    for (const event of events) {
      const kv = decode(decode(event)[2][0])
      nextRevision = kv[3][0] + 1
      onEvent(kv[5][0].toString(), kv[3][0])
    }
  }
  const dial = () => {
    const own = (session = new GrpcConnection(addresses[server % addresses.length], tls, token))
    const leave = () => {
      if (session !== own) return
      session = undefined
      server += 1 + Math.floor(Math.random() * (addresses.length - 1))
      own.close()
      setTimeout(dial, Math.random() * 2 * RETRY_MS)
    }
    open('Watch/Watch', onWatchResponse, leave)(frame({ 1: { 1: prefix, 2: endOf(prefix), 3: nextRevision } }))
    sendKeepAlive = open('Lease/LeaseKeepAlive', (response) => renewals.shift()(response), leave)
    renewals.forEach(() => sendKeepAlive(keepAlive))
  }
  const call = async (path, request) => {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      if (session !== undefined) {
        const response = await new Promise((resolve) => open(path, resolve, resolve)(frame(request), true))
        if (response !== undefined) return response
      }
      await sleep(RETRY_MS)
    }
    throw new Error(`${path} has failed ${MAX_ATTEMPTS} times`)
  }
  const renew = () =>
    new Promise((resolve) => {
      renewals.push(resolve)
      if (session !== undefined) sendKeepAlive(keepAlive)
    })

  dial()
  await call('Lease/LeaseGrant', { 1: ttlSeconds, 2: id })
  if (renews) setInterval(renew, (1_000 * ttlSeconds) / 3)
  await call('KV/Put', { 1: key, 2: 'x'.repeat(200), 3: id })
  await watching
  return {
    renew,
    isHeld: async () => (await renew())[3]?.[0] > 0,
    put: (name, value) => call('KV/Put', { 1: name, 2: value }),
    get: (name) => call('KV/Range', { 1: name }),
    count: async (start) => (await call('KV/Range', { 1: start, 2: endOf(start), 9: 1 }))[4]?.[0] ?? 0,
  }
}

/** The end of the range of a prefix that ends with a slash. */
export function endOf(prefix) {
  return `${prefix.slice(0, -1)}0`
}

/** `fields` has numbers, strings, buffers, messages and lists of messages by their field numbers in etcd's rpc.proto. */
function encode(fields, w) {
  for (const [number, value] of Object.entries(fields)) {
    if (typeof value === 'number') w.uint32(8 * number).uint64(value)
    else if (typeof value === 'string') w.uint32(8 * number + 2).string(value)
    else if (Buffer.isBuffer(value)) w.uint32(8 * number + 2).bytes(value)
    else for (const each of [value].flat()) encode(each, w.uint32(8 * number + 2).fork()).ldelim()
  }
  return w
}

export function frame(fields) {
  const bytes = encode(fields, protobuf.Writer.create().bool(false).fixed32(0)).finish()
  bytes.writeUInt32BE(bytes.length - 5, 1)
  return bytes
}

/** Returns the list of values for each field number. */
export function decode(bytes) {
  const fields = {}
  for (const r = protobuf.Reader.create(bytes); r.pos < r.len;) {
    const tag = r.uint32()
    ;(fields[tag >> 3] ??= []).push((tag & 7) === 0 ? protobuf.util.LongBits.from(r.uint64()).toNumber() : r.bytes())
  }
  return fields
}

export function messagesTo(onMessage) {
  let [chunks, missing] = [[], 0]
  return (chunk) => {
    chunks.push(chunk)
    if ((missing -= chunk.length) > 0) return
    let rest = Buffer.concat(chunks)
    for (let end; rest.length >= 5 && rest.length >= (end = 5 + rest.readUInt32BE(1)); rest = rest.subarray(end))
      onMessage(decode(rest.subarray(5, end)))
    chunks = [rest]
    missing = rest.length < 5 ? 0 : 5 + rest.readUInt32BE(1) - rest.length
  }
}
