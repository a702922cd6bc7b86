// The spellings that mean the same in every command.
import type { Command } from 'commander'
import { subcommandOf } from './line.ts'

const LISTING = ['ls', 'list']
const REMOVING = ['rm', 'del', 'delete', 'remove']

/** The other names of a subcommand. Tokens and sessions are removed by revoking them. */
function synonymsOf(name: string): readonly string[] {
  if (name === 'revoke') return REMOVING
  return [LISTING, REMOVING].find((words) => words.includes(name)) ?? []
}

export function addSynonyms(command: Command): void {
  for (const word of synonymsOf(command.name()))
    if (subcommandOf(command.parent!, word) === undefined) command.alias(word)
  const yes = command.options.find(({ flags }) => flags === '--yes')
  if (yes !== undefined) Object.assign(yes, { short: '-y', flags: '-y, --yes' })
}
