// Creates the state machine of an additional group: the key-value store, or a user-defined machine. Anyone who may
// create groups can choose the machine's file, so the file must be inside the directory that the server's operator has
// designated.
import { existsSync, realpathSync } from 'node:fs'
import { isAbsolute, relative, resolve } from 'node:path'
import type { GroupName } from '@coppice/protocol'
import type { GroupParts, MakeGroup } from '@coppice/replica/server'
import type { Logger } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../base/exit.ts'
import { findArchive } from './archive.ts'
import { workRoutes } from './work-route.ts'

export interface GroupMakerOptions {
  readonly id: string
  /** The directory of state machine modules; undefined if none may be loaded. */
  readonly machines: string | undefined
  /** The directory in which a restore has left the code of machines. */
  readonly archives?: string | undefined
  /** Runs state machines with the checks of development mode. */
  readonly inDevelopment: boolean
  /** The ids of changes to machines that the operator accepts without a new version. */
  readonly acceptedChanges?: readonly string[] | undefined
  /** Creates the parts of a group that hosts the key-value store. */
  readonly store: () => Pick<GroupParts, 'machine' | 'routes'>
  readonly loggerOf: (group: GroupName) => Logger
}

export function groupMaker({ id, machines, archives, store, loggerOf, ...options }: GroupMakerOptions): MakeGroup {
  return async (group, machine, directory) => {
    const logger = loggerOf(group)
    if (machine === undefined) return { ...store(), logger }
    const { loadMachine } = await import('./own-machine.ts')
    const warn = (message: string): void => logger.warn(message)
    const hasSource = machines !== undefined && existsSync(resolve(machines, machine))
    const file = (hasSource ? undefined : findArchive(group, [machines, archives])) ?? fileIn(machines, machine, id)
    return {
      machine: await loadMachine(file, directory, { ...options, isolated: true, mayShare: true, warn }),
      routes: workRoutes,
      logger,
    }
  }
}

/** The path of the module on this host. Throws if it does not exist or is outside the directory. */
export function fileIn(directory: string | undefined, machine: string, id: string): string {
  const refused = (why: string): ExitError => new ExitError(EXIT.conditionNotMet, why)
  if (directory === undefined)
    throw refused(
      `${id} cannot load state machines for additional groups: start it with --machines DIR, the directory that holds their modules`,
    )
  const path = resolve(directory, machine)
  if (!existsSync(path))
    throw refused(
      `${id} has no file ${path}: the module of a state machine must be in the --machines directory of every server`,
    )
  const within = relative(realpathSync(directory), realpathSync(path))
  if (within.startsWith('..') || isAbsolute(within))
    throw refused(`${id} loads state machines only from ${directory}, and ${machine} is outside that directory`)
  return path
}
