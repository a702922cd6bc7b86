// Warns of the parts of a valid command line that probably do not mean what the user thinks.
import type { Command } from 'commander'
import { shellWord } from '../base/command-line.js'
import { onOneLine } from '../base/output.js'
import { warn, warnIfUnitless } from '../base/warnings.js'
import { pathOf, readLine, type Line } from './line.js'

/** Subcommands of this and of similar programs. */
const VERBS = new Set(
  `add all cancel check create del delete describe get help info inspect list ls new now prune release remove restore
   rm run save schedule show snapshot start status stop take verify watch`.split(/\s+/),
)

/** Warns of the flags that follow the name of a program to run, but that it will not receive. */
export function warnOfProgramFlags(program: Command, args: readonly string[]): void {
  const { command, operands, options, unknownOptions } = readLine(program, args)
  const name = operands[command.registeredArguments.findIndex((each) => each.name() === 'command')]
  if (name === undefined) return
  const help = unknownOptions.filter(({ text }) => text === '-h' || text === '--help')
  const taken = [...options, ...help].filter(({ at }) => at > name.at)
  // The value of a flag may be a secret.
  const flags = taken.map(({ text }) => /^--[^=]*|^-./.exec(text)![0])
  if (flags.length === 0 && args.indexOf('--') > name.at) flags.push('--')
  for (const flag of flags)
    warn(
      `${flag} is taken by coppice, and not passed to ${shellWord(name.text)}; put -- before the program to pass it on`,
    )
}

export function warnOfDoubts(line: Line): void {
  for (const { option, value } of line.options)
    if (option.flags.endsWith('<duration>')) warnIfUnitless(option.long!, value)
  warnOfPatterns(line)
  warnOfPrefixAsDirectory(line)
  warnOfSubcommand(line)
}

function warnOfPatterns({ command, operands, options }: Line): void {
  const word = operands[0]?.text ?? ''
  const argument = command.registeredArguments[0]?.name()
  const prefixes = options.filter(({ option }) => option.long === '--prefix').map(({ value = '' }) => value)
  if (argument === 'prefix') prefixes.push(word)
  for (const prefix of prefixes.filter((each) => each.includes('*')))
    warn(`a prefix is not a pattern, so the * in "${onOneLine(prefix)}" matches only itself; ${prefixAdvice(prefix)}`)
  if (argument === 'key' && word.endsWith('*') && command.options.some(({ long }) => long === '--prefix'))
    warn(`a key is not a pattern, so "${onOneLine(word)}" names one key; ${prefixAdvice(word)}`)
}

function prefixAdvice(pattern: string): string {
  return `--prefix ${shellWord(pattern.slice(0, pattern.indexOf('*')))} selects all that begin with the text before the *`
}

/** The operand of consul's `kv export` is a prefix. */
function warnOfPrefixAsDirectory({ command, operands, options }: Line): void {
  if (pathOf(command).join(' ') !== 'kv export' || options.some(({ option }) => option.long === '--prefix')) return
  const word = operands[0]?.text ?? ''
  if (!/[/:*]$/.test(word) || /^\.\.?\//.test(word)) return
  warn(
    `"${onOneLine(word)}" is taken as the directory, and ALL keys are written into it; write "coppice kv export DIR --prefix ${shellWord(word.replace(/\*+$/, ''))}" if you mean a prefix, or add --prefix '' for all keys`,
  )
}

function warnOfSubcommand({ command, operands }: Line): void {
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
