// Server settings as flags: adds them to a command, reads them, and passes them on to a child process.
import { resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { SETTINGS_GROUP } from '../help/layout.ts'
import { SERVER_SETTINGS, type Role, type SettingName } from './table.ts'

/** Settings as they were typed. */
export type SettingFlags = { [Name in SettingName]?: string | boolean | undefined }

/** Adds the flags of one kind of server, or by default of both. */
export function addServerSettings(command: Command, role?: Role): Command {
  for (const option of settingOptions(role)) command.addOption(option)
  return command
}

export function settingOptions(role?: Role): Option[] {
  return rowsOf(role).flatMap(({ name, flag, value, help, default: byDefault }) => {
    // Clients have a zone too, so --zone is a global option.
    if (name === 'zone') return []
    const option =
      value === undefined
        ? new Option(flag, help)
        : new Option(`${flag} <${value}>`, byDefault === undefined ? help : `${help} (default: ${byDefault})`)
    if (value?.endsWith(',…') === true)
      option.argParser((text, before?: string) => (before === undefined ? text : `${before},${text}`))
    // Commander gives a negation the default true, which would override the environment and the stored settings.
    if (option.negate) Object.assign(option.preset(false), { negate: false, attributeName: () => name })
    return option.helpGroup(SETTINGS_GROUP)
  })
}

/** The settings on the command line. Paths are made absolute, so that they also hold in another working directory. */
export function settingFlagsOf(command: Command): SettingFlags {
  const given = command.optsWithGlobals<SettingFlags>()
  const flags: SettingFlags = {}
  for (const { name, value } of SERVER_SETTINGS) {
    const text = given[name]
    const isPath = (value === 'file' || value === 'dir') && typeof text === 'string' && !text.includes('://')
    if (text !== undefined) flags[name] = isPath ? resolve(text) : text
  }
  return flags
}

/** The arguments for `coppice server`, which reads the environment and coppice.json itself. */
export function argumentsOf(flags: SettingFlags, role: Role): string[] {
  return rowsOf(role).flatMap(({ name, flag, value, default: byDefault = 'false' }) => {
    if (flags[name] === undefined) return []
    const text = String(flags[name])
    if (value !== undefined) return [flag, text]
    return text === byDefault ? [] : [flag]
  })
}

function rowsOf(role: Role | undefined): typeof SERVER_SETTINGS {
  return SERVER_SETTINGS.filter(({ only }) => role === undefined || only === undefined || only === role)
}
