// The help: an overview on one screen that leads to every command and flag, and errors that name the right command.
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { completionsOf } from '../../packages/cli/src/completion/words.ts'
import { pathOf } from '../../packages/cli/src/convention/line.ts'
import { TOPICS } from '../../packages/cli/src/help/topics.ts'
import { buildProgram } from '../../packages/cli/src/program.ts'
import { runInProcess } from './support/in-process.ts'

const program = buildProgram()
const below = (command: Command): Command[] => command.commands.flatMap((each) => [each, ...below(each)])
const names = program
  .createHelp()
  .visibleCommands(program)
  .map((each) => each.name())
const coppice = (line: string) => runInProcess(line.split(' '))
const tooWide = (text: string): string[] => text.split('\n').filter((line) => line.length > 100)

test('the overview fits on one screen, begins with the everyday commands, and names all commands and topics', async () => {
  const { code, out } = await coppice('--help')
  expect(code).toBe(0)
  expect(out.trimEnd().split('\n').length).toBeLessThanOrEqual(24)
  expect(tooWide(out)).toEqual([])
  expect(out.match(/(?<=^ {2})[a-z]+/gm)).toEqual(['dev', 'kv', 'lock', 'status', 'doctor', 'backup'])
  expect(out.split(/[\s,.]+/)).toEqual(expect.arrayContaining([...names, ...TOPICS.keys()]))
  expect((await coppice('help')).out).toBe(out)
  expect(await runInProcess([])).toMatchObject({ code: 2, out: '', err: out })
})

test.each([...TOPICS.keys()])('the topic %s is no command, and has at most 100 columns', async (name) => {
  expect(names).not.toContain(name)
  const { code, out } = await coppice(`help ${name}`)
  expect([code, tooWide(out)]).toEqual([0, []])
  expect(out.split('\n').length).toBeGreaterThan(15)
})

test('the help of every command has at most 100 columns, other than in a command line', () => {
  const wide = below(program).flatMap((command) => tooWide(command.helpInformation()))
  expect(wide.filter((line) => !/^ {2}(\S.* )?coppice /.test(line))).toEqual([])
})

test('the help of every command describes each of its flags, or names the topic that does', async () => {
  const topics = { settings: (await coppice('help settings')).out, options: (await coppice('help options')).out }
  for (const command of below(program)) {
    const own = command.helpInformation()
    const named = Object.entries(topics).filter(([name]) => own.includes(`"coppice help ${name}"`))
    const text = [own, ...named.map(([, each]) => each)].join('\n')
    const flags = [...command.options, ...program.options].filter(({ hidden }) => !hidden).map((each) => each.flags)
    expect(
      flags.filter((flag) => !text.includes(`\n  ${flag}  `)),
      pathOf(command).join(' '),
    ).toEqual([])
  }
})

test.each([
  ['dev', 'dev'],
  ['init', 'init --listen a'],
])('%s shows only its own flags, but still suggests and completes a setting', async (name, line) => {
  const { out } = await coppice(`${name} --help`)
  expect(out).toContain('\n  --restore <file>')
  expect(out).not.toContain('--backup-to')
  expect((await coppice(`${line} --backup-too x`)).err).toContain('Did you mean --backup-to?')
  const { options } = completionsOf(program).places.find(({ path }) => path === `coppice ${name}`)!
  expect(options.map(({ word }) => word)).toContain('--backup-to')
})

test('"help" with a command prints the help of that command, and refuses an unknown name', async () => {
  for (const path of ['kv', 'kv get', 'server replica'])
    expect(await coppice(`help ${path}`)).toEqual(await coppice(`${path} --help`))
  expect(await coppice('help frobnicate')).toMatchObject({ code: 2, err: expect.stringContaining('exit-codes') })
})

test.each([
  ['configsvc --id c1 --listen 127.0.0.1:7101', ['server configsvc']],
  ['replica --id r1', ['server replica']],
  ['replica --config 127.0.0.1:7101 --id r1', ['server replica']],
  ['replica start', ['server replica']],
  ['server --id r1', ['server configsvc', 'server replica']],
  ['start', ['dev', 'run']],
  ['--data here start', ['dev', 'run']],
  ['replica add --id r4', []],
])('the error for "%s" names %j', async (typed, meant) => {
  const { code, err } = await coppice(typed)
  expect(code).toBe(2)
  expect(err.match(/(?<=^try: coppice )[a-z]+( [a-z]+)?/gm) ?? []).toEqual(meant)
  expect(err).not.toContain('Did you mean')
})

test('a misspelt command without a hint gets the similar name', async () => {
  expect((await coppice('statsu')).err).toContain('Did you mean status?')
})
