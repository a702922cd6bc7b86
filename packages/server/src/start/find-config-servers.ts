// Finds the ids of config servers that are given only by address. Each config server that responds reports its own id
// and the other config servers. Some of the given addresses may belong to config servers that have since been replaced.
import type { AdminClient } from '@coppice/clerk'
import { secureDial, type Credentials } from '@coppice/runtime'
import { hasStore } from '@coppice/runtime/server'
import { deadlineIn, poll } from '../base/poll.ts'
import { serverNote } from '../base/server-note.ts'

/** The address of a config server, with its id if that is known. */
export interface ConfigServerAddress {
  readonly id?: string | undefined
  /** HOST:PORT. */
  readonly address: string
}

/** The id and the address (HOST:PORT) of a server. */
export interface NamedServer {
  readonly id: string
  readonly address: string
}

const FIND_TIMEOUT_MS = 60_000
/**
 * How long a server that already has data searches for config servers. The time is short, because the data already
 * lists the config servers and the server can start without an answer.
 */
const FIND_WITH_STORE_MS = 3_000
/** The delay before the server reports which addresses it is waiting for. */
const QUIET_MS = 5_000
const PAUSE_MS = 300
/** A short timeout, because some addresses may no longer be in use. */
const ASK_MS = 1_000

/**
 * Returns the config servers with their ids. In a new cluster they may still be starting, so it waits until all have
 * responded or one of them reports the full list. If `dataDir` already holds data, it returns even without a response.
 * `credentials` are those of the calling server, if it has any. With `isNewList`, the addresses in the data may be
 * those of another copy of the cluster (PROTOCOL M4), so the server waits like a new one.
 */
export async function findConfigServers(
  given: readonly ConfigServerAddress[],
  group: string,
  dataDir: string,
  credentials: Credentials | undefined,
  isNewList = false,
): Promise<readonly NamedServer[]> {
  if (given.every((entry): entry is NamedServer => entry.id !== undefined)) return given
  const { connectAdmin } = await import('@coppice/clerk')
  const addresses = given.map(({ address }) => address)
  const dial = credentials === undefined ? undefined : secureDial({ credentials })
  using admin = connectAdmin(addresses, { group, timeout: ASK_MS }, dial)
  const isUsed = !isNewList && (hasStore(dataDir, 'replica') || hasStore(dataDir, 'config'))
  const deadline = deadlineIn(isUsed ? FIND_WITH_STORE_MS : FIND_TIMEOUT_MS)
  let quiet = deadlineIn(QUIET_MS)
  const find = async (): Promise<readonly NamedServer[] | undefined> => {
    const answers = await Promise.allSettled(addresses.map((address) => idOf(admin, address)))
    const found = answers.flatMap((a) => (a.status === 'fulfilled' ? [a.value] : []))
    if (found.length === addresses.length) return found
    const chosen = found.length === 0 ? [] : await chosenServers(admin)
    if (chosen.length > 0) return chosen
    if (deadline.hasPassed) {
      if (isUsed) return found
      throw (answers.find((a) => a.status === 'rejected') as PromiseRejectedResult).reason
    }
    if (quiet.hasPassed) {
      quiet = deadlineIn(Infinity)
      const silent = addresses.filter((_, i) => answers[i]!.status === 'rejected')
      serverNote(`no config server answers at ${silent.join(', ')}; waiting for up to ${FIND_TIMEOUT_MS / 1_000} s`)
    }
    return undefined
  }
  return (await poll(find, { until: Boolean, everyMs: PAUSE_MS }))!
}

async function idOf(admin: AdminClient, address: string): Promise<NamedServer> {
  return { id: (await admin.status(address, 'config', { timeout: ASK_MS })).id, address }
}

/**
 * Returns the config servers that the config service has agreed on, or an empty list if it has not agreed on any state
 * yet.
 */
async function chosenServers(admin: AdminClient): Promise<readonly NamedServer[]> {
  const configuration = await admin.getConfig().catch(() => undefined)
  return (configuration?.configServers ?? []).map(({ id, address }) => ({ id, address }))
}
