// Reads a command line as commander will, but keeps the position of each word. Commander forgets those, and they decide
// what `--prefix` applies to, and whether a flag follows the program of a lock.
import type { Command, Option } from 'commander'

/** A word of the line, with its position in the arguments. */
export interface Word {
  readonly text: string
  readonly at: number
}

export interface Line {
  /** The deepest command that the line names. */
  readonly command: Command
  /** The words that are neither commands, nor options, nor the values of options. */
  readonly operands: readonly Word[]
  /** The options that the command knows. `value` is undefined for a switch, and if the value is missing. */
  readonly options: readonly (Word & { readonly option: Option; readonly value: string | undefined })[]
  readonly unknownOptions: readonly Word[]
}

/** Whether the word has the form of an option. A lone hyphen and a negative number are operands. */
export function isFlag(word: string): boolean {
  return /^-[^\d.]/.test(word)
}

export function subcommandOf(command: Command, word: string): Command | undefined {
  return command.commands.find((each) => each.name() === word || each.aliases().includes(word))
}

/** The option of the command, or of one of its parents. */
function optionOf(command: Command | null, flag: string): Option | undefined {
  if (command === null) return undefined
  return command.options.find(({ short, long }) => flag === short || flag === long) ?? optionOf(command.parent, flag)
}

/** The words that name a command, without `coppice`. */
export function pathOf(command: Command): string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()]
}

export function readLine(program: Command, args: readonly string[]): Line {
  let command = program
  const operands: Word[] = []
  const options: Line['options'][number][] = []
  const unknownOptions: Word[] = []
  let areOptionsOver = false
  for (let at = 0; at < args.length; at++) {
    const text = args[at]!
    if (text === '--' && !areOptionsOver) areOptionsOver = true
    else if (areOptionsOver || !isFlag(text)) {
      const subcommand = operands.length === 0 ? subcommandOf(command, text) : undefined
      if (subcommand === undefined) operands.push({ text, at })
      else command = subcommand
    } else {
      const [, flag, attached] = /^(--[^=]*)(?:=(.*))?$/s.exec(text) ?? /^(-.)(.+)?$/s.exec(text)!
      const option = optionOf(command, flag!)
      if (option === undefined || (!option.required && attached !== undefined && !areSwitches(command, text)))
        unknownOptions.push({ text, at })
      else options.push({ text, at, option, value: option.required ? (attached ?? args[++at]) : undefined })
    }
  }
  return { command, operands, options, unknownOptions }
}

/** Whether the word combines short switches, as `-rl` does. */
function areSwitches(command: Command, word: string): boolean {
  return [...word.slice(1)].every((letter) => optionOf(command, `-${letter}`)?.required === false)
}
