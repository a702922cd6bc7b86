// The setup that all commands share: settings, the cluster that they select, and connections that are closed
// afterwards.
import type { AdminClient, ConnectOptions } from '@coppice/clerk'
import { DEFAULT_GROUP, whenAborted } from '@coppice/protocol'
import type { Dial } from '@coppice/runtime'
import { setCommandTarget, ExitError, EXIT } from '@coppice/server/internal/base'
import { readMachine, readClusterFile, type ClusterFile } from '@coppice/server/internal/host'
import { ownCredentials } from '@coppice/server/internal/security'
import type { Db } from '@coppice/vkv'
import type { Command } from 'commander'
import type { Actor } from './cluster-choice.ts'
import { clusterOptionsOf } from './command-line.ts'
import { settingsOf } from './settings.ts'
import type { Settings } from './settings.ts'

/** Returns the settings for a command, including the global options, and directs printed commands to their cluster. */
export function settingsFor(command: Command, actor: Actor = 'client', options = command.optsWithGlobals()): Settings {
  const settings = {
    ...settingsOf(options, process.env, process.cwd(), actor),
    ...(options['stale'] === true && { isStale: true }),
  }
  const { group, groupGiven: namesGroup } = settings
  setCommandTarget({ options: clusterOptionsOf(options, process.env, actor), group, namesGroup })
  return settings.group === DEFAULT_GROUP ? settings : { ...settings, namedGroup: settings.group }
}

/** The dev cluster in the data directory; undefined when there is none. */
export function devCluster(settings: Settings): ClusterFile | undefined {
  return readClusterFile(settings.data)
}

/** Addresses of config servers: --config, or those that the cluster in the data directory knows. */
export function configAddresses(settings: Settings): readonly string[] {
  if (settings.config !== undefined) return settings.config.map((entry) => entry.slice(entry.indexOf('=') + 1))
  const cluster = devCluster(settings) ?? readMachine(settings.data)
  if (cluster !== undefined) return cluster.configServers.map(({ address }) => address)
  if (settings.dataGiven)
    throw new ExitError(
      EXIT.usage,
      `no cluster found in ${settings.data}. Give the directory of a host or of "coppice dev", or add the flag --config HOST:PORT,…`,
    )
  throw new ExitError(
    EXIT.usage,
    `no cluster found in ${settings.data}, and --config is not set. Start one with "coppice dev", or give --config HOST:PORT,…`,
  )
}

/** On a host, stale calls go to its own replica if that is a standby. */
function ownReplica({ config, data, isStale }: Settings): string | undefined {
  return isStale === true && config === undefined ? readMachine(data)?.replica.address : undefined
}

/** The connection options of a client. */
interface Way {
  readonly options: Pick<ConnectOptions, 'group' | 'token' | 'ca' | 'addressMap' | 'proxy'>
  /** A dialer that presents the certificate of a server on this host. */
  readonly dial: Dial | undefined
}

/**
 * Returns the options for connecting to the cluster. Without a token, the command authenticates with the certificate in
 * a local server's data directory, so access to that directory grants the server's rights.
 */
export async function wayTo(settings: Settings): Promise<Way> {
  const { group, token, ca, addressMap, proxy } = settings
  if (proxy === true) return { options: { group, token, ca, addressMap, proxy }, dial: undefined }
  const { reachOwnServers } = await import('../host/own-servers.ts')
  await reachOwnServers(settings)
  const credentials = ownCredentials(settings)
  const options = { group, token, ca: ca ?? credentials?.roots, addressMap }
  if (credentials === undefined || token !== undefined) return { options, dial: undefined }
  const { secureDial } = await import('@coppice/runtime')
  return { options, dial: secureDial({ credentials }) }
}

/**
 * Runs `work` with a connected store. `defaultTimeoutMs` applies when no --timeout is given; `signal` aborts the
 * connection attempt.
 */
export async function withDb<T>(
  settings: Settings,
  defaultTimeoutMs: number,
  work: (db: Db) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const addresses = configAddresses(settings)
  const { options, dial } = await wayTo(settings)
  const { connect } = await import('@coppice/vkv')
  const timeout = settings.timeoutMs ?? defaultTimeoutMs
  const connecting = new AbortController()
  const abort = (): void => connecting.abort(signal?.reason)
  const stopListening = whenAborted(signal, abort)
  if (signal?.aborted === true) abort()
  const place = { zone: settings.zone, standby: ownReplica(settings) }
  const connected = connect(addresses, { ...options, ...place, timeout, signal: connecting.signal }, dial)
  const db = await unlessNoGroup(settings, connected, () => connected).finally(() => {
    stopListening()
    abort()
  })
  try {
    return await work(db)
  } finally {
    await db.close()
  }
}

export async function withAdmin<T>(
  settings: Settings,
  defaultTimeoutMs: number,
  work: (admin: AdminClient) => Promise<T>,
): Promise<T> {
  const addresses = configAddresses(settings)
  const { options, dial } = await wayTo(settings)
  const { connectAdmin } = await import('@coppice/clerk')
  using admin = connectAdmin(addresses, { ...options, timeout: settings.timeoutMs ?? defaultTimeoutMs }, dial)
  return await unlessNoGroup(settings, work(admin), () => admin.getConfig())
}

/** A group that is being formed has this long to become known to the config leader. */
const NEW_GROUP_MS = 1_000

/**
 * Clients wait for an unknown group, because it may be about to be formed. The command instead fails as soon as the
 * config leader's list of groups lacks the one that the user has named. `find` resolves if the group exists.
 */
async function unlessNoGroup<T>(settings: Settings, work: Promise<T>, find: () => Promise<unknown>): Promise<T> {
  const { group, namedGroup } = settings
  if (group !== namedGroup) return work
  let timer: NodeJS.Timeout | undefined
  const missing = new Promise<never>((_resolve, reject) => {
    const check = async (): Promise<void> => {
      const { groupsNow } = await import('../groups/ask-groups.ts')
      const groups = await groupsNow({ ...settings, group: DEFAULT_GROUP, timeoutMs: undefined }, 3 * NEW_GROUP_MS)
      if (groups.has(DEFAULT_GROUP) && !groups.has(group))
        reject(
          new ExitError(EXIT.notFound, `there is no group ${group}; the groups are ${[...groups.keys()].join(', ')}`),
        )
    }
    // If the list cannot be read, `work` reports its own failure.
    timer = setTimeout(() => void check().catch(() => undefined), NEW_GROUP_MS)
  })
  await Promise.race([work, find().catch(() => undefined), missing]).finally(() => clearTimeout(timer))
  return work
}
