// The command loads only the subcommand that it runs, and that subcommand is the same as in the whole program.
import { expect, test } from 'vitest'
import { applyConvention } from '../../packages/cli/src/convention/index.ts'
import { COMMAND_LOADERS, commandNameIn } from '../../packages/cli/src/lazy-commands.ts'
import { buildProgram } from '../../packages/cli/src/program.ts'
import { rootCommand } from '../../packages/cli/src/root-command.ts'

test('every command has a loader that adds the same command', async () => {
  for (const command of buildProgram().commands.filter((each) => !['completion', 'help'].includes(each.name()))) {
    const load = COMMAND_LOADERS.get(command.name())
    expect(load, `${command.name()} is missing in lazy-commands.ts`).toBeDefined()
    const program = rootCommand()
    ;(await load!())(program)
    const alone = applyConvention(program).commands.find((each) => each.name() === command.name())
    expect(alone?.helpInformation()).toBe(command.helpInformation())
  }
})

test.each([
  [['kv', 'get', 'status'], 'kv'],
  [['--data', 'status', '-o', 'json', 'kv'], 'kv'],
  [['--data=dir', 'status'], 'status'],
  [['--help', 'kv'], undefined],
  [['-ojson', 'kv'], undefined],
  [['--data'], undefined],
])('the command is found in %j', (args, name) => {
  expect(commandNameIn(args, rootCommand())).toBe(name)
})

test('the help shows the default of a duration with its unit', () => {
  const helpOf = (name: string) =>
    buildProgram()
      .commands.find((each) => each.name() === name)!
      .helpInformation()
  expect(helpOf('lock')).toMatch(/\(default:\s+10s\)/)
  for (const name of ['lock', 'elect', 'dev', 'restart']) expect(helpOf(name)).not.toMatch(/\(default:\s+\d+000\)/)
})
