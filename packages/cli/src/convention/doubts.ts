// Refuses a valid command line that probably does not mean what the user thinks. Each refusal says how to write both
// meanings.
import { existsSync } from 'node:fs'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { Option, type Argument, type Command } from 'commander'
import { shellWord } from '../base/command-line.ts'
import { onOneLine } from '../base/output.ts'
import { pathOf, type Line } from './line.ts'

/** Subcommands of this and of similar programs. */
const VERBS = new Set(
  `add all cancel check create del delete describe get help info inspect list ls new now prune release remove restore
   rm run save schedule show snapshot start status stop take verify watch`.split(/\s+/),
)

/** Gives a command that takes a prefix the switch that allows a `*` in it. */
export function addLiteralOption(command: Command): void {
  if (command.options.some(({ long }) => long === '--prefix') || command.registeredArguments.some(isPrefixOperand))
    command.addOption(new Option('--literal', 'a * in the key or prefix is meant as that character'))
}

function isPrefixOperand(argument: Argument | undefined): boolean {
  return argument?.name().endsWith('prefix') === true
}

/** `line` is the reading of `args`. Throws a usage error. */
export function refuseDoubts(line: Line, args: readonly string[]): void {
  const doubt =
    programFlagIn(line, args) ??
    repetitionIn(line) ??
    patternIn(line) ??
    prefixAsDirectoryIn(line) ??
    subcommandIn(line)
  if (doubt !== undefined) throw new ExitError(EXIT.usage, doubt)
}

/** A flag after the name of a program to run may be meant for either program. */
function programFlagIn({ command, operands, options, unknownOptions }: Line, args: readonly string[]) {
  const name = operands[command.registeredArguments.findIndex((each) => each.name() === 'command')]
  if (name === undefined) return undefined
  const help = unknownOptions.filter(({ text }) => text === '-h' || text === '--help')
  const taken = [...options, ...help].find(({ at }) => at > name.at)
  const separator = args.indexOf('--') > name.at ? '--' : undefined
  // The value of a flag may be a secret.
  const flag = taken === undefined ? separator : /^--[^=]*|^-./.exec(taken.text)![0]
  if (flag === undefined) return undefined
  const program = shellWord(name.text)
  return `${flag} may be meant for coppice or for ${program}; write the flags of coppice first, then -- ${program} with its arguments`
}

/** The last value of a repeated flag counts, so the command would do only a part of what it names. */
function repetitionIn({ command, options }: Line): string | undefined {
  const flag = pathOf(command).join(' ') === 'backup' ? '--group' : '--prefix'
  // A flag with a parser collects its values.
  const given = options.filter(({ option }) => option.long === flag && option.parseArg === undefined)
  const isRepeated = new Set(given.map(({ value }) => value)).size > 1
  return isRepeated ? `${flag} takes one value here; run the command once for each` : undefined
}

function patternIn({ command, operands, options }: Line): string | undefined {
  const isGiven = options.some(({ option }) => option.long === '--literal')
  if (isGiven || !command.options.some(({ long }) => long === '--literal')) return undefined
  const prefixes = options.filter(({ option }) => option.long === '--prefix').map(({ value = '' }) => value)
  for (const [i, { text }] of operands.entries()) {
    const argument = command.registeredArguments[i]
    if (isPrefixOperand(argument) || (argument?.name() === 'key' && text.endsWith('*'))) prefixes.push(text)
  }
  const pattern = prefixes.find((each) => each.includes('*'))
  if (pattern === undefined) return undefined
  const prefix = shellWord(pattern.slice(0, pattern.indexOf('*')))
  const flag = command.options.some(({ long }) => long === '--prefix') ? '--prefix ' : ''
  return `"${onOneLine(pattern)}" is not a pattern; write ${flag}${prefix} for all that begin with the text before the *, or add --literal if the * is part of the name`
}

/** The operand of consul's `kv export` is a prefix. */
function prefixAsDirectoryIn({ command, operands, options }: Line): string | undefined {
  const hasPrefix = options.some(({ option }) => option.long === '--prefix')
  const word = operands[0]?.text ?? ''
  if (pathOf(command).join(' ') !== 'kv export' || hasPrefix || !/[/:*]$/.test(word) || /^\.\.?\//.test(word))
    return undefined
  // Keys can begin with a slash too, as in /registry/pods/, but hardly with a directory of this host.
  const top = /^\/[^/]+(?=(\/.*)?\/$)/.exec(word)?.[0]
  if (top !== undefined && existsSync(top)) return undefined
  return `"${onOneLine(word)}" may be a prefix or the destination; write "coppice kv export FILE.jsonl --prefix ${shellWord(word.replace(/\*+$/, ''))}" for a prefix, or add --prefix '' to write all keys there`
}

function subcommandIn({ command, operands }: Line): string | undefined {
  const word = operands[0]?.text
  const argument = command.registeredArguments[0]?.name()
  if (word === undefined || argument === undefined || !looksLikeSubcommand(word, command)) return undefined
  // Commander refuses a line with too many operands, such as `backup create FILE`, and a hint follows.
  if (operands.length > command.registeredArguments.length) return undefined
  const path = `coppice ${pathOf(command).join(' ')}`
  const doubt = `"${word}" is not a subcommand of "${path}"`
  if (/\b(file|dir|directory|location|path)\b/.test(argument))
    return `${doubt}; write ./${word} if you mean a path, or see "${path} --help"`
  // Below `kv`, the subcommand has already been given, so any word is an ordinary prefix.
  const isPrefix = argument === 'prefix' && pathOf(command).length === 1
  return isPrefix ? `${doubt}; write --prefix ${word} if you mean a prefix, or "${path}" to list all` : undefined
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
