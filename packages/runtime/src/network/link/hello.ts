// The handshake of a link (PROTOCOL 0). Each end first sends a hello frame with its identity, cluster and group. These
// values are validated once, here, so later messages do not repeat them.
import {
  DecodeError,
  OLDEST_PROTOCOL,
  PREVIOUS,
  PROTOCOL_VERSION,
  type ClusterId,
  type GroupName,
  type LinkKind,
  type NodeId,
  type StoreId,
} from '@coppice/protocol'
import { frameOf, FRAME_HELLO, FRAME_REFUSED } from './framing.ts'
import { nodeText } from '../../process/node-bytes.ts'
import type { CertificateName } from '../tls/certificate-name.ts'

export type LinkRole = 'client' | 'config' | 'replica'

export interface Hello {
  readonly version: number
  /** The highest protocol version that this end supports. */
  readonly speaks: number
  readonly role: LinkRole
  /** The server's id; '' for a client. */
  readonly id: NodeId
  readonly storeId: StoreId
  /**
   * A random id for each process start. It distinguishes a restarted peer from a second connection of the same process.
   */
  readonly incarnation: string
  /** The sender's cluster id; '' while the sender does not know it. */
  readonly clusterId: ClusterId
  readonly group: GroupName
  readonly token: string
  /** The address that a server advertises. */
  readonly address?: string
  /** The fingerprints of the CAs that a client trusts. */
  readonly trusts?: readonly string[] | undefined
  /** Set by a client that wants only the server's handshake. The server then closes the link. */
  readonly probe?: true | undefined
  /** In a probe and in the answer to it: the succession notices of a rebuilt cluster, as JSON (P8). */
  readonly notices?: string | undefined
  /** How often a server's store has moved, and for how long its process has run (M1). */
  readonly moves?: number | undefined
  readonly uptimeMs?: number | undefined
  /** In a server's probe and in the answer to it: an `Inquiry` and a `Testimony`, as JSON (M2). */
  readonly inquiry?: string | undefined
  readonly testimony?: string | undefined
}

/**
 * The reason why a hello was refused. WRONG_SERVER: the address leads to a different server than intended. OVERLOADED:
 * the server has no capacity for another client. NOT_PROVED: the certificate is missing, or does not prove the claimed
 * identity. NOT_JOINED: the server does not know its cluster yet, or waits to be admitted. STORE_IN_USE: another
 * process runs, or has run, a copy of the sender's store.
 */
export type RefusalCode =
  | 'PROTOCOL_VERSION'
  | 'WRONG_CLUSTER'
  | 'WRONG_SERVER'
  | 'BAD_HELLO'
  | 'OVERLOADED'
  | 'NOT_PROVED'
  | 'NOT_JOINED'
  | 'STORE_IN_USE'
export interface Refusal {
  readonly code: RefusalCode
  readonly reason: string
}

/** The reason why the two ends are incompatible, or undefined. Both ends reach the same result. */
export function refusalOf(own: Hello, theirs: Hello): Refusal | undefined {
  if (theirs.version !== own.version) {
    return {
      code: 'PROTOCOL_VERSION',
      reason: `protocol version mismatch: one end uses version ${theirs.version}, the other version ${own.version}`,
    }
  }
  // A probe must reach any release, because it carries the notices that fence a cluster which was replaced (P8).
  if (theirs.speaks < OLDEST_PROTOCOL && own.probe !== true && theirs.probe !== true)
    return { code: 'PROTOCOL_VERSION', reason: tooOldMessage(theirs) }
  // An empty cluster id matches any cluster. It comes from a server that has not learned its cluster id yet, or from a
  // client that is asking for the id.
  if (own.clusterId !== '' && theirs.clusterId !== '' && own.clusterId !== theirs.clusterId) {
    return {
      code: 'WRONG_CLUSTER',
      reason: `cluster mismatch: one end belongs to cluster ${theirs.clusterId}, the other to cluster ${own.clusterId}`,
    }
  }
  // A config server serves all groups, and two replicas specify the group in each message.
  const isClientOfReplica = own.role !== 'config' && theirs.role !== 'config' && own.role !== theirs.role
  if (isClientOfReplica && own.group !== theirs.group) {
    return {
      code: 'WRONG_CLUSTER',
      reason: `group mismatch: one end belongs to group ${theirs.group}, the other to group ${own.group}`,
    }
  }
  return undefined
}

function tooOldMessage({ role, id }: Hello): string {
  const { release } = PREVIOUS
  if (role === 'client')
    return `the client runs a release of Coppice before ${release}: upgrade its package to ${release} or later`
  return (
    `${id} runs a release of Coppice before ${release}, and a rolling upgrade cannot skip a release: ` +
    `upgrade all servers to ${release} first, or stop them all and upgrade them together`
  )
}

/**
 * Refuses a handshake whose claimed role and id differ from those in the peer's certificate. Clients are exempt,
 * because a client may use a server's certificate. The CLI does so when an operator runs it on that server's host.
 */
export function certificateRefusal(peer: CertificateName | undefined, theirs: Hello): Refusal | undefined {
  if (peer === undefined || theirs.role === 'client') return undefined
  if (peer.role === theirs.role && peer.id === theirs.id) return undefined
  const reason = `the peer claims to be ${theirs.role} ${theirs.id} but has the certificate of ${peer.role} ${peer.id}`
  return { code: 'NOT_PROVED', reason }
}

/** The set of messages that two roles exchange, or undefined if they exchange none. */
export function linkKindOf(a: LinkRole, b: LinkRole): LinkKind | undefined {
  if (a === 'client' && b === 'client') return undefined
  if (a === 'client' || b === 'client') return a === 'config' || b === 'config' ? 'client-config' : 'client-replica'
  if (a === 'config' && b === 'config') return 'config-config'
  return a === 'replica' && b === 'replica' ? 'replica-replica' : 'replica-config'
}

export function encodeHello(hello: Hello): Uint8Array {
  return frameOf(FRAME_HELLO, nodeText.encode(JSON.stringify(hello)))
}

export function encodeRefusal(refusal: Refusal): Uint8Array {
  return frameOf(FRAME_REFUSED, nodeText.encode(JSON.stringify(refusal)))
}

export const MAX_TRUSTED_CAS = 8
const MAX_FIELD_LENGTH = 255

/**
 * Decodes the body of a hello (handshake) frame. If the hello has a different protocol version, only the version is
 * read, so that the refusal can mention that version.
 */
export function decodeHello(body: Uint8Array): Hello {
  const json = jsonOf(body, 'hello')
  const version = json['version']
  if (typeof version !== 'number') throw new DecodeError('invalid handshake: the protocol version is missing')
  const known = version === PROTOCOL_VERSION
  const role = known ? json['role'] : 'client'
  if (role !== 'client' && role !== 'config' && role !== 'replica')
    throw new DecodeError('invalid handshake: unknown role')
  const text = (name: string): string => {
    const value = known ? (json[name] ?? '') : ''
    if (typeof value === 'string' && value.length <= MAX_FIELD_LENGTH) return value
    throw new DecodeError(`invalid handshake: malformed ${name}`)
  }
  const speaks = json['speaks'] ?? PROTOCOL_VERSION
  if (typeof speaks !== 'number' || !(speaks >= PROTOCOL_VERSION))
    throw new DecodeError('invalid handshake: "speaks" must be a protocol version of at least 3')
  const address = text('address')
  const trusts = Array.isArray(json['trusts'])
    ? json['trusts'].filter(isFingerprint).slice(0, MAX_TRUSTED_CAS)
    : undefined
  return {
    version,
    speaks,
    role,
    id: text('id'),
    storeId: text('storeId'),
    incarnation: text('incarnation'),
    clusterId: text('clusterId'),
    group: text('group'),
    token: text('token'),
    ...(address === '' ? {} : { address }),
    ...(trusts === undefined ? {} : { trusts }),
    ...(json['probe'] === true ? { probe: true as const } : {}),
    ...(typeof json['notices'] === 'string' ? { notices: json['notices'] } : {}),
    ...(isCount(json['moves']) && isCount(json['uptimeMs'])
      ? { moves: json['moves'], uptimeMs: json['uptimeMs'] }
      : {}),
    ...(typeof json['inquiry'] === 'string' ? { inquiry: json['inquiry'] } : {}),
    ...(typeof json['testimony'] === 'string' ? { testimony: json['testimony'] } : {}),
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isFingerprint(value: unknown): value is string {
  return typeof value === 'string' && /^sha256:[0-9a-f]{64}$/.test(value)
}

export function decodeRefusal(body: Uint8Array): Refusal {
  const { code, reason } = jsonOf(body, 'refusal')
  if (typeof code !== 'string' || typeof reason !== 'string') throw new DecodeError('malformed refusal')
  return { code: code as RefusalCode, reason }
}

function jsonOf(body: Uint8Array, what: string): Record<string, unknown> {
  try {
    const json: unknown = JSON.parse(nodeText.decode(body))
    if (typeof json === 'object' && json !== null) return json as Record<string, unknown>
  } catch {
    // The error is thrown below.
  }
  throw new DecodeError(`${what} is not JSON`)
}
