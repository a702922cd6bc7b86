// The layout of every command's help: its own flags, then its notes, and one line each for the flags that commands share.
import { assert } from '@coppice/protocol'
import { Command, Help, type AddHelpTextContext, type AddHelpTextPosition, type Option } from 'commander'

/** Help is never wider, and has this width in a file or a pipe. */
export const HELP_COLUMNS = 100
/** The help group of the flags that `coppice help settings` describes. */
export const SETTINGS_GROUP = 'Server settings:'

const UNITS = [
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const

/** A command that keeps the text after its flags, which commander would print without wrapping it. */
export class HelpedCommand extends Command {
  notes = ''

  override createCommand(name?: string): Command {
    return new HelpedCommand(name)
  }

  override createHelp(): Help {
    return Object.assign(new Layout(), this.configureHelp())
  }

  override addHelpText(position: AddHelpTextPosition, text: string | ((context: AddHelpTextContext) => string)): this {
    assert(position === 'after' && typeof text === 'string', 'the notes of a command are a text after its flags')
    this.notes += text
    return this
  }
}

export class Layout extends Help {
  // Global options may come before or after the subcommand, so the suggestions for a misspelt flag include them.
  override showGlobalOptions = true
  override helpWidth = HELP_COLUMNS

  override prepareContext({ helpWidth = HELP_COLUMNS }: { helpWidth?: number }): void {
    this.helpWidth = Math.min(helpWidth, HELP_COLUMNS)
  }

  /** Shows the default of a duration as a user would type it. */
  override optionDescription(option: Option): string {
    const ms: unknown = option.defaultValue
    if (option.flags.endsWith('<duration>') && typeof ms === 'number') {
      const [unit, size] = UNITS.find(([, each]) => ms >= each && ms % each === 0) ?? ['ms', 1]
      option.defaultValueDescription ??= `${ms / size}${unit}`
    }
    return super.optionDescription(option)
  }

  override formatHelp(command: Command): string {
    const flags = this.visibleGlobalOptions(command).flatMap(({ required, long }) => (required ? long! : []))
    const globals = this.prose(`Global options: ${flags.join(', ')}`)
    return `${this.ownHelp(command)}\n\n${globals}\n"coppice help options" describes them.\n`
  }

  /** The help without the global options. */
  ownHelp(command: Command): string {
    const isSetting = ({ helpGroupHeading }: Option): boolean => helpGroupHeading === SETTINGS_GROUP
    // The settings are not hidden options, because completion and the suggestions for misspelt flags must know them.
    const own = Object.assign(new Layout(), {
      helpWidth: this.helpWidth,
      showGlobalOptions: false,
      visibleOptions: () => this.visibleOptions(command).filter((option) => !isSetting(option)),
    })
    const settings = command.options.some(isSetting)
      ? 'This command also takes the settings of servers: see "coppice help settings".'
      : ''
    const notes = command instanceof HelpedCommand ? command.notes.replace(/^\n+/, '') : ''
    return [super.formatHelp.call(own, command, own).trimEnd(), this.prose(settings), this.prose(notes)]
      .filter((part) => part !== '')
      .join('\n\n')
  }

  /** Wraps each paragraph anew. An indented line, such as an example, stays as it is. */
  prose(text: string): string {
    return text.replaceAll(/^\S.*(\n\S.*)*/gm, (lines) => this.boxWrap(lines.replaceAll('\n', ' '), this.helpWidth))
  }

  /** Two columns, of which the second is wrapped. */
  columns(rows: readonly (readonly [term: string, description: string])[]): string {
    const width = Math.max(...rows.map(([term]) => term.length))
    return rows.map(([term, description]) => this.formatItem(term, width, description, this)).join('\n')
  }
}
