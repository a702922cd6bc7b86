// The cluster and the group that this process's command acts on, for the further commands that its messages advise.
import { DEFAULT_GROUP, type GroupName } from '@coppice/protocol'
import { commandOf, type CommandTarget } from '@coppice/protocol/internal/helpers'

type Target = CommandTarget & { readonly group: GroupName }

const DEFAULT: Target = { options: '', group: DEFAULT_GROUP }
let target = DEFAULT

/** Called once the command has read its settings, and without an argument when it has ended. */
export function setCommandTarget(selected = DEFAULT): void {
  target = selected
}

export function commandTarget(): CommandTarget {
  return target
}

/** A complete command line for the same cluster, and by default for the same group. `args` must already be quoted. */
export function printedCommand(args: string, group: GroupName = target.group): string {
  return commandOf(target, args, group)
}
