// Builds every `coppice` command that a message advises, so that a pasted one acts on the cluster and the group that the
// message is about.
import { DEFAULT_GROUP, type GroupName } from '../cluster/ids.ts'

/** How the reader of a message has selected the cluster. */
export interface CommandTarget {
  /** The command-line options that select the cluster, already quoted for a shell; '' when none are needed. */
  readonly options: string
  /** Whether the reader's environment may select a group, so that a command must name even `main`. */
  readonly namesGroup?: boolean | undefined
}

/** A complete command line. `args` must already be quoted. */
export function commandOf({ options, namesGroup }: CommandTarget, args: string, group = DEFAULT_GROUP): string {
  const groupOption = group === DEFAULT_GROUP && namesGroup !== true ? '' : `--group ${group}`
  return ['coppice', args, groupOption, options].filter((part) => part !== '').join(' ')
}

/** The commands that a config server advises. It cannot know how its reader selects the cluster. */
const OF_SERVER =
  /: coppice (reconfigure --to \S+|configsvc replace \S+ --with \S+|group rm \S+ --yes)(?: --group (\S+))?$/

/** The command that ends a message of a config server. `forReader` completes it. */
export function serverCommandOf(
  args: `reconfigure --to ${string}` | `configsvc replace ${string} --with ${string}` | `group rm ${string} --yes`,
  group?: GroupName,
): string {
  return commandOf({ options: '' }, args, group)
}

/** Completes the command of `serverCommandOf` with which a message may end. */
export function forReader(target: CommandTarget, message: string): string {
  return message.replace(OF_SERVER, (_, args: string, group?: GroupName) => `: ${commandOf(target, args, group)}`)
}
