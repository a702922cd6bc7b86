// Lists what each wire version added. A link uses the lower version of its two peers, and a released peer rejects
// fields and kinds that it does not know, so newer parts are omitted from messages to it.
//
// To add a field to a control message, make it optional in its schema and list it below under the newest version. The
// receiver must also behave correctly without it.
// To add a kind of message, define it and list it below as `unknown`. It is not sent to older peers.
// To add a value to an enum (a reason, a cause), list a function that maps it to an older value or omits its
// field.
// The layout of a data message never changes. A new layout gets a new kind byte, which the codec chooses when the new
// field is present.
//
// Cores can read the peer's version from `Sender.version`, the `version` of a client input, or `ClientLink.version`.
import { PROTOCOL_VERSION, NEWEST_PROTOCOL } from '../cluster/limits.ts'
import type { Message } from '../messages/index.ts'

/**
 * Converts a message to the previous wire version. Returns undefined if that version cannot express the message, and
 * the same object if the message already has that form; a link refuses any other message from an older peer.
 */
type Older<M extends Message> = (message: M) => Message | undefined
/** The additions of one wire version, by kind of message. */
export type News = { readonly [K in Message['kind']]?: Older<Extract<Message, { readonly kind: K }>> }

/** The additions of every wire version to the messages that clients send or receive. */
const CLIENT_NEWS: Readonly<Record<number, News>> = {
  17: { admin: (request) => (request.leaseReads === undefined ? request : undefined) },
}

/** The additions to the messages between servers. It is a function, so that a client's bundle can leave it out. */
const serverNews = (): Readonly<Record<number, News>> => ({
  17: {
    // Upgrade from 0.11.0: its config servers require this field, but do not read it.
    report(report) {
      const { timing } = report
      return timing === undefined || 'meanLateMs' in timing
        ? report
        : { ...report, timing: { ...timing, meanLateMs: 0 } }
    },
  },
})

function allNews(): Readonly<Record<number, News>> {
  const all = { ...CLIENT_NEWS }
  for (const [version, news] of Object.entries(serverNews()))
    all[Number(version)] = { ...all[Number(version)], ...news }
  return all
}

const NEWS = /* @__PURE__ */ allNews()

/**
 * Converts a message for a peer of wire `version` by omitting the fields that later versions added. Returns the same
 * object if nothing is omitted. Returns undefined if the peer does not know this kind of message; the message is then
 * not sent.
 */
export function asKnownBy(message: Message, version: number, news = NEWS): Message | undefined {
  return converted(message, version, news)
}

/** Like `asKnownBy`, for the links that have a client at one end. */
export function asKnownOnClientLink(message: Message, version: number): Message | undefined {
  return converted(message, version, CLIENT_NEWS)
}

function converted(message: Message, version: number, news: Readonly<Record<number, News>>): Message | undefined {
  let known: Message | undefined = message
  for (let v = NEWEST_PROTOCOL; v > version && known !== undefined; v--) {
    const older = news[v]?.[known.kind] as Older<Message> | undefined
    if (older !== undefined) known = older(known)
  }
  return known
}

/**
 * Returns the version that a link uses, given the versions in both handshakes. A peer that names no version uses the
 * base version.
 */
export function commonVersion(own: number, theirs: number | undefined): number {
  return Math.min(own, theirs ?? PROTOCOL_VERSION)
}

/** For NEWS: marks a kind of message that older peers do not know. */
export function unknown(): undefined {
  return undefined
}

/**
 * For NEWS: omits fields that older peers do not know, each given by its path, such as 'status.protocol'. A path
 * through an array applies to every element.
 */
export function without<M extends Message>(...fields: readonly string[]): Older<M> {
  const ways = fields.map((field) => field.split('.'))
  return (message) => ways.reduce<M>((left, way) => leftOut(left, way, 0) as M, message)
}

function leftOut(value: unknown, way: readonly string[], at: number): unknown {
  if (value === null || typeof value !== 'object') return value
  if (Array.isArray(value)) {
    const left = value.map((each) => leftOut(each, way, at))
    return left.some((each, i) => each !== value[i]) ? left : value
  }
  const name = way[at]!
  const fields = value as Readonly<Record<string, unknown>>
  if (!(name in fields)) return value
  if (at === way.length - 1) return Object.fromEntries(Object.entries(fields).filter(([each]) => each !== name))
  const inner = leftOut(fields[name], way, at + 1)
  return inner === fields[name] ? value : { ...fields, [name]: inner }
}
