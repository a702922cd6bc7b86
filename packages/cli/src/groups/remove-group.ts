// Removes a group: the config servers forget its members, and each server that hosts it moves its data aside.
import { randomBytes } from 'node:crypto'
import type { GroupView } from '@coppice/clerk'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import { withAdmin } from '../base/context.ts'
import { note } from '../base/output.ts'
import type { Settings } from '../base/settings.ts'
import { advising } from '../change/unknown-outcome.ts'
import { allGroups, drop, groupsAt, type Place } from './ask-groups.ts'
import { unknownGroupMessage } from './create-group.ts'

const DEFAULT_TIMEOUT_MS = 30_000

/** The directory to which a server has moved the data. */
export interface PutAside {
  readonly id: string
  readonly data: string
}

export function removeGroup(settings: Settings, group: string): Promise<readonly PutAside[]> {
  return withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
    const view = await admin.getGroup()
    const silent: string[] = []
    const hosts: Place[] = []
    const look = async (place: Place): Promise<void> => {
      const [, ...further] = await groupsAt(settings, place)
      if (further.some((each) => each.group === group)) hosts.push(place)
    }
    const isKnown = (await allGroups(settings, view)).has(group)
    await Promise.all(
      (await places(settings, view, isKnown ? group : undefined)).map((place) =>
        look(place).catch((error: unknown) => {
          if (error instanceof ExitError && error.exitCode !== EXIT.noQuorum) throw error
          silent.push(messageOf(error))
        }),
      ),
    )
    if (!isKnown && hosts.length === 0)
      throw new ExitError(EXIT.notFound, await unknownGroupMessage(settings, view, group))
    if (isKnown) await end(settings, group)
    for (const message of silent)
      note(`${message}. When that server runs again, it moves its data of group ${group} to removed-groups`)
    hosts.sort((x, y) => (x.id < y.id ? -1 : 1))
    return Promise.all(hosts.map(async (place) => ({ id: place.id, data: await drop(settings, place, group) })))
  })
}

/**
 * Returns the servers that may host `group`: those registered in that group, and those registered in the group that
 * this command is connected to.
 */
async function places(settings: Settings, { state }: GroupView, group: string | undefined): Promise<readonly Place[]> {
  if (group === undefined) return state.servers
  const own = await withAdmin({ ...settings, group }, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup())
  return [...new Map([...state.servers, ...own.state.servers].map((place) => [place.id, place])).values()]
}

function end(settings: Settings, group: string): Promise<void> {
  return withAdmin({ ...settings, group }, DEFAULT_TIMEOUT_MS, async (admin) => {
    const again = advising('Run the command again: it continues where it stopped')
    const { ok, message } = await admin.endGroup(randomBytes(16).toString('hex')).catch(again)
    if (!ok) throw new ExitError(EXIT.conditionNotMet, message)
  })
}
