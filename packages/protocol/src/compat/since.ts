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
import { PROTOCOL_VERSION, NEWEST_PROTOCOL } from '../cluster/limits.js'
import type { Message } from '../messages/index.js'

/**
 * Converts a message to the previous wire version. Returns the same object if the message has no new fields, and
 * undefined if the previous version cannot express the message.
 */
type Older<M extends Message> = (message: M) => Message | undefined
/** @internal The additions of one wire version, by kind of message. */
export type News = { readonly [K in Message['kind']]?: Older<Extract<Message, { readonly kind: K }>> }

/** The additions of every wire version to the messages that clients send or receive. */
const CLIENT_NEWS: Readonly<Record<number, News>> = {
  4: {
    statusAnswer: without('status.protocol', 'status.freeDiskBytes'),
    time: unknown,
    timeAnswer: unknown,
  },
  5: {
    statusAnswer: without('status.lacking'),
    tokens: unknown,
    tokensAnswer: unknown,
    denied: unknown,
    askAccess: unknown,
    access: unknown,
    refused: (message) => (message.reason === 'denied' ? { ...message, reason: 'invalid' } : message),
    // An older client does not know `denied` and receives `overloaded` instead. The client retries at other replicas,
    // which also reject the watch, until the watch fails.
    watchEnd: (message) => (message.reason === 'denied' ? { ...message, reason: 'overloaded' } : message),
  },
  6: {
    statusAnswer: without('status.memory', 'status.fullIn'),
    // An older client does not know `noSpace` and receives `overloaded` instead. The client retries until its timeout
    // expires, and space may become free in the meantime.
    refused: (message) => (message.reason === 'noSpace' ? { ...message, reason: 'overloaded' } : message),
  },
  7: {
    statusAnswer: without('status.machine'),
    // An older client is not told that the group was removed, so its calls wait until they time out.
    config: without('ended'),
    // An older server would misread the request without its `remove` field, so the request is not sent at all.
    admin: (message) => (message.remove === true ? undefined : message),
  },
  8: {
    statusAnswer: without('status.conditions'),
    // An older primary lets later requests overtake a request that has to be repeated.
    requests: (message) => (message.ordered === true ? { ...message, ordered: undefined } : message),
    // An older client receives `invalid` instead of `unsupported`, and tells the two apart by the message text
    // (released-sentences.ts).
    refused: (message) => (message.reason === 'unsupported' ? { ...message, reason: 'invalid' } : message),
    // An older server would misread the request without its `unregister` field, so the request is not sent at all.
    admin: (message) => (message.unregister === undefined ? message : undefined),
  },
  9: {
    // An older server would misread the request without its `timeouts` field, so the request is not sent at all.
    admin: (message) => (message.timeouts === undefined ? message : undefined),
    groupAnswer: without('state.timeouts'),
    // An older replica sends the payloads too.
    watch: without('topicsOnly'),
    // An older client tries another replica if it waits long for its first change.
    changes: (message) => (message.next === 0 ? undefined : message),
  },
  10: {
    statusAnswer: without('status.upgradesTo'),
    // An older replica knows no views. The clerk ends such a watch, and its caller reads the changes with queries.
    watch: (message) => (message.view === undefined ? message : undefined),
  },
  11: {
    // An older member forwards nothing, so a quiet clerk also connects to the primary, and asks for new epochs.
    attach: unknown,
    attached: unknown,
    moveTo: unknown,
    // An older replica knows no users, and cannot give a token a new lifetime.
    tokens: (m) => (m.users !== undefined || (m.change?.kind === 'rotate' && m.change.ttlMs) ? undefined : m),
    tokensAnswer: without('result.users'),
    config: without('configuration.absent'),
    statusAnswer: without('status.code'),
  },
  12: {
    // An older server would misread these requests without their new fields, so they are not sent at all.
    admin: (message) => (message.size === undefined ? message : undefined),
    changeConfigServers: (message) => (message.standby === undefined ? message : undefined),
    // No size is set while the leader knows of an older config server. One that joins later may make the cluster forget it.
    groupAnswer: withoutSize('state'),
  },
  13: {
    // An older replica only compares hashes for `verify`.
    hash: without('scrubSince'),
    hashAnswer: without('scrub'),
  },
  14: {
    // An older server would misread the request without its `standbys` field, so the request is not sent at all.
    admin: (message) => (message.standbys === undefined ? message : undefined),
    groupAnswer: withoutPlacement('state'),
    // An older client sends its stale reads to the members.
    config: without('configuration.standbys'),
    statusAnswer: without('status.standbyLagMs'),
  },
  15: {
    // An older server would misread the request without its `roles` field, so the request is not sent at all.
    admin: (message) => (message.roles === undefined ? message : undefined),
    groupAnswer: withoutRoles('state'),
    statusAnswer: without('status.partlyDropped'),
  },
}

/** The additions to the messages between servers. It is a function, so that a client's bundle can leave it out. */
const serverNews = (): Readonly<Record<number, News>> => ({
  4: {
    sealReply: without('time'),
    enter: without('time'),
    commit: without('time'),
    report: without('versions', 'diskMs'),
    askVersions: unknown,
    versions: unknown,
    snapshotChunk: without('version'),
  },
  6: {
    report: without('memory'),
    grant: without('noSpace'),
    answer: without('noSpace'),
  },
  7: {
    // An older config server does not receive `wanted`, so the group gets the number of members that the config servers
    // were started with. `rests` is not needed, because no group quiesces until all config servers support additional
    // groups.
    report: without('wanted', 'rests'),
    // An older replica is not told that its group was removed. The replica keeps sending reports, which are rejected.
    answer: without('ended'),
    // The primary does not compare checksums with older members.
    deeds: unknown,
    otherDeeds: unknown,
  },
  8: {
    // The states of older members are still compared, but those members neither vote on the result nor stop serving if
    // they diverge.
    sameDeeds: unknown,
    diverged: unknown,
    fetchSnapshot: without('minIndex'),
    // An older config leader is not told that the group is idle, and keeps its regular heartbeat interval.
    report: without('idle'),
  },
  9: {
    // An older config leader judges members by the fixed failure timeout alone.
    // That leader also waits for the whole duration of a lease that its holder has shortened.
    // That leader answers every report at once, and an idle replica then reports on its own timer.
    report: without('timing', 'leaseMs', 'knownVersion'),
    heartbeat: unknown,
    // An older replica is judged by its disk alone.
    measure: unknown,
    probe: unknown,
    // The leader stores no bounds while it knows of an older config server. One that joins later uses the defaults.
    propose: without('value.timeouts'),
    promise: without('accepted.value.timeouts'),
    chosen: without('values.timeouts'),
    // An older replica has its history within its snapshots.
    fetchSnapshot: without('journal'),
  },
  10: {
    // An older replica answers that it has no such snapshot.
    fetchSnapshot: without('block'),
    // An older config leader may remove the last member that has the whole history. The others copy it while it runs.
    learnReply: without('missingHistory'),
    // An older config leader takes any message as a sign of life, and otherwise ignores this one.
    machineWaits: ({ group }) => ({ kind: 'relinquished', group, epoch: 0 }),
    // An older replica catches up only when it joins. An older source keeps its log during a probation, within its limit.
    learn: (message) => (message.standby === true ? undefined : message),
    fetchLog: without('standby'),
    // An older config leader judges by the measurements that it knows.
    report: without(
      'missingHistory',
      'entriesFrom',
      'timing.stallMs',
      'timing.syncMs',
      'timing.jitterMs',
      'timing.load',
      'timing.transfers',
      'timing.roundTrips.lowMs',
      'timing.roundTrips.highMs',
    ),
    // An older config server does not tell a restarted one what it may have forgotten.
    preVote: without('held'),
    preVoteReply: without('newer'),
    // Another history is recognized only if both the replica and the config leader are new.
    answer: without('forked'),
  },
  11: {
    // An older config leader compares only epochs. The replica itself then notices entries that the group lacks.
    report: without('committedIn', 'restarted', 'timing.overloaded'),
    // An older follower keeps its usual election timeout.
    confirm: without('overloaded'),
    answer: without('forkedAt', 'configuration.absent'),
    forward: unknown,
    forwardedReply: unknown,
    // An older learner truncates its log one epoch at a time.
    fetchRefused: without('lineage'),
    // An older config server learns the new address of another only from that server or from a leader.
    preVoteReply: without('addresses'),
    // The etcd API of an older replica lists only the current members.
    grant: without('configuration.absent'),
    activate: without('configuration.absent'),
    // An older primary upgrades a machine as soon as all members have its version, whatever their code.
    versions: without('code'),
  },
  12: {
    propose: withoutSize('value'),
    promise: withoutSize('accepted.value'),
    preVoteReply: withoutSize('newer.accepted.value'),
    chosen: withoutSize('values'),
    // An older primary postpones no expiry for the trouble of another server.
    trouble: unknown,
    // An older replica answers that it has no such block, so it supplies no value for a repair.
    fetchSnapshot: without('block.key'),
    // An older replica does not show the progress of its copy.
    logLeft: unknown,
    // An older config leader may keep a primary that its peers cannot dial.
    dialFailures: unknown,
  },
  13: {
    timeline: unknown,
    // Beside an older member, a backup learns of commits only from its primary.
    subscribeAcks: unknown,
    // An older replica supplies no value from its stored replies, and no damaged block.
    fetchSnapshot: without('block.reply', 'block.unverified'),
    // An older primary restarts all TTLs after any trouble.
    trouble: without('isShort'),
    // An older config leader takes a full member back only when the member's own state fits.
    report: without('copyBytes'),
  },
  14: {
    // No standby is accepted while the leader knows of an older server.
    propose: withoutPlacement('value'),
    promise: withoutPlacement('accepted.value'),
    preVoteReply: withoutPlacement('newer.accepted.value'),
    chosen: withoutPlacement('values'),
    grant: without('configuration.standbys'),
    answer: without('configuration.standbys'),
    activate: without('configuration.standbys'),
    // An older config leader would take a standby without a vote for a spare, so it must not hear of one.
    report: (message) => (message.nonVoting === true ? undefined : without('isStandby')(message)),
    // A member that was downgraded still supplies its log, which the standby polls.
    fetchLog: without('follows'),
    logGrown: unknown,
  },
  15: {
    // These fields are not stored while the leader knows of an older config server.
    propose: withoutRoles('value'),
    promise: withoutRoles('accepted.value'),
    preVoteReply: withoutRoles('newer.accepted.value'),
    chosen: withoutRoles('values'),
    // An older replica sends the whole block, and answers that it has no block with the checksum of the parts.
    fetchSnapshot: without('block.packed', 'block.within'),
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
 * @internal
 */
export function asKnownBy(message: Message, version: number, news = NEWS): Message | undefined {
  return converted(message, version, news)
}

/** @internal Like `asKnownBy`, for the links that have a client at one end. */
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
 * @internal
 */
export function commonVersion(own: number, theirs: number | undefined): number {
  return Math.min(own, theirs ?? PROTOCOL_VERSION)
}

/** @internal For NEWS: marks a kind of message that older peers do not know. */
export function unknown(): undefined {
  return undefined
}

/**
 * For NEWS: omits fields that older peers do not know, each given by its path, such as 'status.protocol'. A path
 * through an array applies to every element.
 * @internal
 */
export function without<M extends Message>(...fields: readonly string[]): Older<M> {
  const ways = fields.map((field) => field.split('.'))
  return (message) => ways.reduce<M>((left, way) => leftOut(left, way, 0) as M, message)
}

function withoutSize<M extends Message>(register: string): Older<M> {
  return without(`${register}.size`, `${register}.followsSize`)
}

function withoutPlacement<M extends Message>(register: string): Older<M> {
  return without(`${register}.preferred`, `${register}.standbys`, `${register}.nonVoting`)
}

function withoutRoles<M extends Message>(register: string): Older<M> {
  return without(`${register}.vacantStandbys`, `${register}.promoted`, `${register}.demoted`)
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
