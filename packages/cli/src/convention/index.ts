// The convention of the command line ("coppice help conventions"). It is applied to the whole tree, so a new command
// follows it by using the usual names: `ls`, `rm`, `--yes`, and the placeholders `prefix`, `duration`, `file` and `dir`.
import type { Command } from 'commander'
import { addLiteralOption } from './doubts.ts'
import { addPrefixOption } from './prefix.ts'
import { addSynonyms } from './synonyms.ts'

/** Completes all subcommands of `parent`. Call it once, after the last one has been added. */
export function applyConvention(parent: Command): Command {
  // Commander leaves `help` out if the command also takes an operand, as `backup` does. The root has its own.
  if (parent.parent !== null && parent.commands.length > 0) parent.helpCommand(true)
  for (const command of parent.commands) {
    addSynonyms(command)
    addPrefixOption(command)
    addLiteralOption(command)
    applyConvention(command)
  }
  return parent
}
