// Warns of the parts of a valid command line that probably do not mean what the user thinks.
import type { Command } from 'commander'
import { warn, warnIfUnitless } from '../base/warnings.js'
import { pathOf, type Line } from './line.js'

/** Subcommands of this and of similar programs. */
const VERBS = new Set(
  `add all cancel check create del delete describe get help info inspect list ls new now prune release remove restore
   rm run save schedule show snapshot start status stop take verify watch`.split(/\s+/),
)

export function warnOfDoubts({ command, operands, options }: Line): void {
  for (const { option, value } of options) if (option.flags.endsWith('<duration>')) warnIfUnitless(option.long!, value)
  const word = operands[0]?.text
  const argument = command.registeredArguments[0]?.name()
  if (word === undefined || argument === undefined || !looksLikeSubcommand(word, command)) return
  const path = `coppice ${pathOf(command).join(' ')}`
  const doubt = `"${word}" is not a subcommand of "${path}", and is taken as`
  if (/\b(file|dir|directory|location)\b/.test(argument))
    warn(`${doubt} a path; write ./${word} if you mean that, or see "${path} --help"`)
  // Below `kv`, the subcommand has already been given, so any word is an ordinary prefix.
  else if (argument === 'prefix' && pathOf(command).length === 1)
    warn(`${doubt} a prefix; write --prefix ${word} if you mean that, or "${path}" to list all`)
}

function looksLikeSubcommand(word: string, command: Command): boolean {
  const names = command.commands.flatMap((each) => [each.name(), ...each.aliases()])
  return VERBS.has(word) || (/^[a-z]{3,}$/.test(word) && names.some((name) => isOneTypoApart(word, name)))
}

/** Whether one letter is missing, added or changed, or two neighbors are swapped. */
function isOneTypoApart(a: string, b: string): boolean {
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  const [x, y] = [a.slice(at), b.slice(at)]
  const swapped = x.slice(1, 2) + x.slice(0, 1) + x.slice(2)
  return x.slice(1) === y || x === y.slice(1) || x.slice(1) === y.slice(1) || swapped === y
}
