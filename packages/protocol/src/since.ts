// What is new on the wire, by the version of the protocol that brought it. Ends of different
// versions meet: each link speaks the lower version of its two ends, and a released end refuses a
// field or a kind that it does not know. So what is new is left out towards it.
//
// To add a field to a control message: make it optional in its schema, and name it in NEWS under
// the newest version. It is left out
//   where the other end does not know it, so what the receiver does without it must be right too.
// To add a kind of message: define it, and name it in NEWS as `unknown`. It is not sent where the
// other end does not know it. To add a word to an enum (a reason, a cause): give NEWS a function
// that says it in an older word, or leaves its field out. The layout of a data message never
// changes: a new layout is a new kind byte, chosen by the codec when the new field is there. Cores
// that must know whom they speak with see it: `Sender.version`, `version` of a client's input,
// `ClientLink.version`.
import { PROTOCOL_VERSION, NEWEST_PROTOCOL } from './limits.js'
import type { Message } from './messages/index.js'

/**
 * A message in the words of the version before: itself when nothing in it is new, undefined when
 * there are no words for it.
 */
type Older<M extends Message> = (message: M) => M | undefined
/** What one version brought, by the kind of message. */
export type News = { readonly [K in Message['kind']]?: Older<Extract<Message, { readonly kind: K }>> }

/** The one table of what is new on the wire, by the version that brought it. */
const NEWS: Readonly<Record<number, News>> = {
  4: {
    statusAnswer: without('status.protocol', 'status.freeDiskBytes'),
    sealReply: without('time'),
    enter: without('time'),
    commit: without('time'),
    time: unknown,
    timeAnswer: unknown,
    report: without('versions', 'diskMs'),
    askVersions: unknown,
    versions: unknown,
    snapshotChunk: without('version'),
  },
  5: {
    statusAnswer: without('status.lacking'),
    tokens: unknown,
    tokensAnswer: unknown,
    denied: unknown,
    askAccess: unknown,
    access: unknown,
    refused: (message) => (message.reason === 'denied' ? { ...message, reason: 'invalid' } : message),
    // Elsewhere it is refused as well, until its call ends.
    watchEnd: (message) => (message.reason === 'denied' ? { ...message, reason: 'overloaded' } : message),
  },
  6: {
    statusAnswer: without('status.memory', 'status.fullIn'),
    report: without('memory'),
    grant: without('noSpace'),
    answer: without('noSpace'),
    // It tries again until its call ends; there may be room by then.
    refused: (message) => (message.reason === 'noSpace' ? { ...message, reason: 'overloaded' } : message),
  },
  7: {
    statusAnswer: without('status.machine'),
    // Its calls wait until they time out.
    config: without('ended'),
    // Its group gets as many members as the config servers were started with.
    // Nobody rests before all config servers know groups beside the first one of a process.
    report: without('wanted', 'rests'),
    // It goes on asking, and is refused.
    answer: without('ended'),
    // Nothing is compared with older members.
    deeds: unknown,
    otherDeeds: unknown,
    // Without the word it would ask for something else.
    admin: (message) => (message.remove === true ? undefined : message),
  },
  8: {
    // Older members are compared, but they neither vote nor stop serving.
    sameDeeds: unknown,
    diverged: unknown,
    fetchSnapshot: without('minIndex'),
    statusAnswer: without('status.conditions'),
    // An older primary lets later requests pass one that has to be repeated.
    requests: (message) => (message.ordered === true ? { ...message, ordered: undefined } : message),
    // Older clients recognize the case by its text (released-sentences.ts).
    refused: (message) => (message.reason === 'unsupported' ? { ...message, reason: 'invalid' } : message),
    // An older config leader keeps its regular heartbeat.
    report: without('idle'),
    // Without the field, the request would ask for something else.
    admin: (message) => (message.unregister === undefined ? message : undefined),
  },
}

/**
 * The message as an end that speaks `version` knows it: without what later versions brought. The
 * same object when nothing was to be left out; undefined when that end does not know it at all:
 * then it is not sent.
 */
export function asKnownBy(message: Message, version: number, news = NEWS): Message | undefined {
  let known: Message | undefined = message
  for (let v = NEWEST_PROTOCOL; v > version && known !== undefined; v--) {
    const older = news[v]?.[known.kind] as Older<Message> | undefined
    if (older !== undefined) known = older(known)
  }
  return known
}

/**
 * The version that two ends speak with each other, by what each says in its hello; an end that says
 * nothing speaks the first.
 */
export function commonVersion(own: number, theirs: number | undefined): number {
  return Math.min(own, theirs ?? PROTOCOL_VERSION)
}

/** For NEWS: a kind of message that older ends do not know. */
export function unknown(): undefined {
  return undefined
}

/**
 * For NEWS: fields that older ends do not know, each by its way from the message:
 * 'status.protocol'. Of a list: that of each element.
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
