// Derives the completions from the command definitions, so that there is no second list to maintain.
import type { Command } from 'commander'
import { liveIdsOf, type LiveIds } from './live-ids.ts'

export interface Word {
  readonly word: string
  readonly description: string
}
/** The words that may follow a command or the program's name. */
export interface Place {
  /** The full command, such as `coppice kv get`. */
  readonly path: string
  readonly commands: readonly Word[]
  /** Other spellings of `commands`, which are understood but not offered. */
  readonly aliases: readonly { readonly word: string; readonly name: string }[]
  readonly options: readonly Word[]
  /** Whether the command takes file names. */
  readonly files: boolean
  /** The kind of id (of a server or a session) that the command takes as an argument, if any. */
  readonly ids: LiveIds | undefined
}
/** An option that is followed by a value. */
export interface ValueOption {
  readonly flags: readonly string[]
  /** The allowed values. Empty if any value is allowed. */
  readonly choices: readonly string[]
  readonly files: boolean
}
export interface Completions {
  readonly places: readonly Place[]
  readonly valueOptions: readonly ValueOption[]
}

/** Options and arguments with these names are files or directories. */
const FILE_NAMES = /\b(file|dir|path)\b/

export function completionsOf(program: Command): Completions {
  const places: Place[] = []
  const valueOptions = new Map<string, ValueOption>()
  const visit = (command: Command, path: string): void => {
    const help = command.createHelp()
    const visible = help.visibleCommands(command)
    const options: Word[] = []
    // The global options are allowed after every command.
    for (const option of [...help.visibleOptions(command), ...(command === program ? [] : program.options)]) {
      const flags = [option.short, option.long].filter((flag) => flag !== undefined)
      options.push(...flags.map((word) => ({ word, description: option.description })))
      if (!option.required && !option.optional) continue
      const files = FILE_NAMES.test(option.flags)
      const choices = option.argChoices ?? choicesIn(option.description, option.flags)
      valueOptions.set(flags.join(), { flags, choices, files })
    }
    const files = command.registeredArguments.some((argument) => FILE_NAMES.test(argument.name()))
    const commands = visible.map((each) => ({ word: each.name(), description: each.description() }))
    const aliases = visible.flatMap((each) => each.aliases().map((word) => ({ word, name: each.name() })))
    for (const argument of command.registeredArguments) {
      for (const word of argument.argChoices ?? []) commands.push({ word, description: argument.description })
    }
    const [ids] = command.registeredArguments.flatMap((argument) => liveIdsOf(path, argument.name()) ?? [])
    places.push({ path, commands, aliases, options, files, ids })
    for (const each of visible) if (each.name() !== 'help') visit(each, `${path} ${each.name()}`)
  }
  visit(program, program.name())
  return { places, valueOptions: [...valueOptions.values()] }
}

/** Extracts the choices from a description of the form "table or json". */
function choicesIn(description: string, flags: string): string[] {
  const match = /^([a-z]+) or ([a-z]+)$/.exec(description)
  return match === null || !flags.includes('<') ? [] : [match[1]!, match[2]!]
}
