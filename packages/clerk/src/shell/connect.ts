// A clerk over real sockets. It keeps the process alive until `close`, whether it is connected or not.
import type {
  ClientToConfig,
  ClientToReplica,
  ConfigToClient,
  Dialer,
  GroupName,
  ReplicaToClient,
} from '@coppice/protocol'
import { positiveDuration } from '@coppice/protocol'
import {
  ClusterChoice,
  diagnostics,
  holdProcess,
  randomSecret,
  systemClock,
  systemRandom,
  tokenHash,
  wsDialer,
  type Dial,
  type Routes,
} from '@coppice/runtime'
import { AdminClient } from '../client/admin/admin.ts'
import { Clerk } from '../client/clerk.ts'
import type { ConnectOptions } from './options.ts'
import { type ClusterUrl, type Target, targetOf } from './target.ts'

/** With more clerks than this, their own connections can make a process stall. */
const CROWD = 64
let openClerks = 0

/**
 * Connects a clerk and resolves once a configuration is known. Fails like a call: UNAVAILABLE, UNAUTHORIZED,
 * WRONG_CLUSTER, PROTOCOL_VERSION, … `url` defaults to the environment variable COPPICE_URL. `dial` opens connections;
 * the default uses TCP, or TLS if the URL names a CA.
 */
export async function connectClerk(url?: ClusterUrl, options: ConnectOptions = {}, dial?: Dial): Promise<Clerk> {
  const clerk = openClerk(url, options, dial)
  try {
    await clerk.ready({ signal: options.signal })
    return clerk
  } catch (error) {
    await clerk.close()
    throw error
  }
}

/**
 * Like `connectClerk`, but returns at once and connects in the background; early calls wait for the connection. Throws
 * INVALID_ARGUMENT synchronously.
 */
export function openClerk(url?: ClusterUrl, options: ConnectOptions = {}, dial?: Dial): Clerk {
  const target = targetOf(url, options, dial)
  const { configServers, group } = target
  // Connect only to replicas that already know their cluster id. Any other may turn out to belong to another cluster.
  const choice = choiceOf(target, dial)
  const dialers = dialersFor(group, target.token, target.dial, true, target.routes, choice)
  const clerk = new Clerk(
    {
      configServers,
      group,
      awaitGroup: options.awaitGroup,
      timeoutMs: optionalMs(options.timeout),
      ordered: options.ordered,
      failFast: options.failFast,
      maxInFlight: options.maxInFlight,
      maxInFlightBytes: options.maxInFlightBytes,
      silenceMs: optionalMs(options.silence),
      zone: options.zone,
      standby: options.standby,
    },
    {
      clock: dial?.clock ?? systemClock,
      random: systemRandom,
      diagnostics: diagnostics.of(configServers[0]),
      ...dialers,
      servers: dial?.servers,
      // A gateway has a clerk for each token, and there may be thousands.
      onlyAt: options.token ? dial?.servers?.localReplica?.(group) : undefined,
      onMemberLost: choice.onServerLost,
      isCrowded: () => openClerks > CROWD,
      hold: newHold(),
    },
  )
  openClerks++
  clerk.onState((state) => state === 'closed' && openClerks--)
  choice.isQuiet = () => clerk.quietMs > 0
  return clerk
}

/** Creates an admin client, which connects on demand. Takes the same arguments as `connectClerk`. */
export function connectAdmin(url?: ClusterUrl, options: ConnectOptions = {}, dial?: Dial): AdminClient {
  const target = targetOf(url, options, dial)
  const { configServers, group } = target
  const dialers = dialersFor(group, target.token, target.dial, false, target.routes, choiceOf(target, dial))
  const ports = {
    clock: systemClock,
    random: systemRandom,
    hold: newHold(),
    secrets,
    diagnostics: diagnostics.of(configServers[0]),
    ...dialers,
  }
  return new AdminClient(
    { configServers, group, timeoutMs: optionalMs(options.timeout) },
    { ...ports, servers: dial?.servers },
  )
}

const secrets = { create: randomSecret, hash: tokenHash }

/** Ports through which a clerk reaches the two kinds of servers. */
export interface ClientDialers {
  readonly configDialer: Dialer<ClientToConfig, ConfigToClient>
  readonly replicaDialer: Dialer<ClientToReplica, ReplicaToClient>
}

/** Dialers that learn the cluster id from the first server and then reject servers of any other cluster. */
export function clientDialers(group: GroupName, token: string | undefined, dial?: Dial): ClientDialers {
  return dialersFor(group, token, dial, false)
}

/**
 * A client looks among its URL's addresses for a successor of the first cluster that answers. A caller with its own
 * `dial` is a server, an operator on a host, or an embedded cluster, and belongs to one cluster already.
 */
function choiceOf({ configServers, dial, routes }: Target, ownDial: Dial | undefined): ClusterChoice {
  return new ClusterChoice(ownDial === undefined ? configServers : [], dial, routes)
}

/** `joinedOnly`: replicas that do not know their cluster id yet are treated as unreachable. */
function dialersFor(
  group: GroupName,
  token: string | undefined,
  dial: Dial | undefined,
  joinedOnly: boolean,
  routes?: Routes,
  choice = new ClusterChoice([]),
): ClientDialers {
  const common = {
    role: 'client' as const,
    clusterId: () => choice.id,
    onClusterId: choice.onClusterId,
    choice,
    group,
    ...(token === undefined ? {} : { token }),
    dial,
    routes,
  }
  return {
    configDialer: wsDialer<ClientToConfig, ConfigToClient>({ ...common, linkKind: 'client-config' }),
    replicaDialer: wsDialer<ClientToReplica, ReplicaToClient>({ ...common, linkKind: 'client-replica', joinedOnly }),
  }
}

function optionalMs(duration: ConnectOptions['timeout']): number | undefined {
  return duration === undefined ? undefined : positiveDuration(duration)
}

// Returns a function that keeps the process alive while the client is busy. Without that function the process would
// exit during an outage, because the client's timers and reconnecting sockets do not keep it alive.
function newHold(): (busy: boolean) => void {
  let release: (() => void) | undefined
  return (busy) => {
    release?.()
    release = busy ? holdProcess() : undefined
  }
}
