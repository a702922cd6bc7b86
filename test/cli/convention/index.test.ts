// The convention of the command line holds in the whole tree of commands, including those that are added later.
import type { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import { refuseDoubts } from '../../../packages/cli/src/convention/doubts.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { COMMAND_HINTS, FLAG_HINTS, hintsFor } from '../../../packages/cli/src/convention/hints.ts'
import { pathOf, readLine } from '../../../packages/cli/src/convention/line.ts'
import { withPrefixAsOption } from '../../../packages/cli/src/convention/prefix.ts'
import { momentOption } from '../../../packages/cli/src/kv/moment.ts'
import { buildProgram } from '../../../packages/cli/src/program.ts'

const program = buildProgram()
const below = (command: Command): Command[] => command.commands.flatMap((each) => [each, ...below(each)])
const commands = below(program)
const lineOf = (command: Command): string => pathOf(command).join(' ')

/** Parses a line with commander, and returns what the action of its command would receive. */
function parsed(line: string): { path: string; args: unknown[]; flags: Record<string, unknown> } {
  const own = buildProgram()
  let result: ReturnType<typeof parsed> | undefined
  for (const command of below(own)) {
    command.configureOutput({ writeErr: () => undefined })
    command.action(() => void (result = { path: lineOf(command), args: command.processedArgs, flags: command.opts() }))
  }
  own.parse(withPrefixAsOption(own, line.split(' ')), { from: 'user' })
  return result!
}

const check = (line: string) => (): void => refuseDoubts(readLine(program, line.split(' ')), line.split(' '))

test.each([[['ls', 'list']], [['rm', 'del', 'delete', 'remove']]])('%j work wherever one of them does', (words) => {
  const named = commands.filter((command) => words.includes(command.name()))
  expect(named.length).toBeGreaterThan(4)
  for (const command of named)
    for (const word of words)
      expect(readLine(program, [...pathOf(command.parent!), word]).command, `${lineOf(command)}: ${word}`).toBe(command)
})

test('-y works wherever --yes does', () => {
  const options = commands.flatMap((command) => command.options.filter(({ long }) => long === '--yes'))
  expect(options.map(({ short }) => short)).toEqual(options.map(() => '-y'))
  expect(parsed('group delete shop -y')).toMatchObject({ path: 'group rm', flags: { yes: true } })
})

describe('a prefix', () => {
  const selecting = commands.filter(({ registeredArguments }) => registeredArguments[0]?.name() === 'prefix')
  const needed = (line: string): string => ({ 'kv diff': ' --from 1', 'kv undo': ' --to 1' })[line] ?? ''
  const forms = ['--prefix a/', '--prefix=a/', 'a/ --prefix', 'a/ --prefix -o json', '--prefix -o json a/']

  test.each(selecting.map(lineOf))('is an argument or an option of %s', (line) => {
    for (const form of ['a/', ...forms]) expect(parsed(`${line} ${form}${needed(line)}`).args[0], form).toBe('a/')
    expect(() => parsed(`${line} a/ --prefix b/${needed(line)}`)).toThrow('either as an argument or with --prefix')
  })

  test('is doubted wherever it has a *', () => {
    const isPrefix = ({ description }: { description: string }, name: string): boolean =>
      name.endsWith('prefix') || /^(only .* )?(with )?th(e|is) prefix|begin with this/.test(description)
    const lines = commands.flatMap((command) => [
      ...command.registeredArguments.flatMap((each, i) =>
        isPrefix(each, each.name()) ? `${lineOf(command)} ${'x '.repeat(i)}a/*` : [],
      ),
      ...command.options.flatMap((each) =>
        each.required && isPrefix(each, each.name()) ? `${lineOf(command)} ${each.long} a/*` : [],
      ),
    ])
    expect(lines).toContain('quota rm a/*')
    for (const line of lines) {
      expect(check(line), line).toThrow('not a pattern')
      expect(check(`${line} --literal`), line).not.toThrow('not a pattern')
    }
  })

  test.each(['kv get', 'kv del', 'kv undo'])('is given to %s as to etcdctl', (line) => {
    for (const form of forms) {
      const { args, flags } = parsed(`${line} ${form}${needed(line)}`)
      expect([args[0], flags['prefix']], form).toEqual([undefined, 'a/'])
    }
  })

  test('may be the only argument of kv undo', () => {
    expect(parsed('kv undo a/ --to 1').flags['prefix']).toBe('a/')
  })

  test('that is missing does not select every key', () => {
    expect(() => parsed('kv del --prefix')).toThrow('argument missing')
    expect(parsed('kv del --prefix --yes').flags).toEqual({ prefix: '--yes' })
  })

  test.each([
    'kv del -- --prefix',
    'kv del --prefix -x',
    'kv put k --prefix',
    'kv export dir --prefix -x',
    'token create name --prefix -x --scope read',
    'lock name -- ls a --prefix',
  ])('is not invented in %s', (line) => {
    expect(withPrefixAsOption(program, line.split(' ')).join(' ')).toBe(line)
  })
})

describe('a duration', () => {
  const options = [program, ...commands].flatMap((command) =>
    command.options.filter(({ required }) => required).map((option) => ({ command, option })),
  )

  test('without a unit is refused in every option', () => {
    const durations = options.filter(({ option }) => option.flags.endsWith('<duration>'))
    expect(durations.length).toBeGreaterThan(25)
    for (const { command, option } of durations) {
      const parse = (text: string) => () =>
        option.parseArg === undefined ? settingsOf({ [option.attributeName()]: text }, {}) : option.parseArg(text, 0)
      const line = `${lineOf(command)} ${option.long}`
      expect(parse('60'), line).toThrow('write 60s for seconds, or 60ms')
      expect(parse('60ms'), line).not.toThrow()
    }
  })

  test('has its usual placeholder in every option that parses one', () => {
    const parsesDuration = options.filter(({ option }) => {
      try {
        return option.parseArg?.<unknown>('2m', undefined) === 120_000
      } catch {
        return false
      }
    })
    expect(parsesDuration.length).toBeGreaterThan(15)
    expect(parsesDuration.map(({ option }) => option.flags).filter((each) => !each.endsWith('<duration>'))).toEqual([])
  })

  test('of zero is accepted where it means not to wait', () => {
    expect(parsed('lock a --wait 0s --grace 0 -- job').flags).toMatchObject({ wait: 0, grace: 0 })
    expect(() => parsed('lock a --ttl 0s -- job')).toThrow('above zero')
  })

  test('is not looked for in the arguments of a child command', () => {
    expect(parsed('lock a -- job --ttl 60').args).toEqual(['a', ['job', '--ttl', '60']])
  })
})

test.each([
  ['backup status', 'write ./status'],
  ['backup verfy', 'write ./verfy'],
  ['backup keygen help', 'write ./help'],
  ['kv export all', 'write ./all'],
  ['locks ls', 'write --prefix ls'],
])('%s is refused, because the word is not a subcommand', (line, advice) => {
  expect(check(line)).toThrow(advice)
})

test.each(['backup ./status', 'backup monday', 'backup -', 'backup list', 'kv ls status', 'kv get list'])(
  '%s is accepted',
  (line) => expect(check(line)).not.toThrow(),
)

test.each([
  ['lock a job --ttl 5s', '--ttl may be meant for coppice'],
  ['elect a job --data=d', '--data may be meant for coppice'],
  ['lock a job -o json -- more', '-o may be meant for coppice'],
  ['lock a job --version', '--version may be meant for coppice'],
  ['lock a job --help', '--help may be meant for coppice'],
  ['lock a git log -- file', '-- may be meant for coppice'],
  ['kv export users/', '--prefix users/'],
  ['kv export users:', '--prefix users:'],
  ['kv export /registry/pods/', '--prefix /registry/pods/'],
  ['kv del --prefix a/ --prefix b/', 'takes one value'],
  ['--group a backup file --group b', 'takes one value'],
  ['kv ls users/*', 'not a pattern'],
  ['kv count *', 'not a pattern'],
  ['kv watch users/*/name', 'not a pattern'],
  ['kv del --prefix users/*', 'not a pattern'],
  ['token create --prefix users/*', 'not a pattern'],
  ['locks jobs/*', 'not a pattern'],
  ['quota set logs/* 1GiB', 'not a pattern; write logs/ for'],
  ['kv del users/*', 'not a pattern'],
  ['kv get users/*', 'not a pattern'],
])('%s is refused, because it may do something else than was meant', (line, advice) => {
  expect(check(line)).toThrow(advice)
})

test.each([
  'lock a --ttl 5s job now',
  'lock a -- git log --help -- file',
  'kv export ./users/',
  'kv export out',
  'kv export /tmp/out',
  'kv export /tmp/',
  'kv export /tmp/nightly/monday/',
  'kv export out/ --prefix users/',
  'kv put a* *',
  'token create --prefix a/ --prefix b/',
  'backup create a.db',
  'kv del --prefix dns/* --literal',
  'kv get a* --literal',
  'quota set dns/* 1MiB --literal',
  'kv get dns/*.example.com',
])('%s is clear, and is accepted', (line) => expect(check(line)).not.toThrow())

test.each([
  'user add ann:hunter2',
  'user add ann hunter2',
  'user add ann --new-user-password hunter2',
  'user add --new-user-password=hunter2 ann',
  'user passwd ann hunter2',
  'user passwd ann -- hunter2',
  'user get ann:hunter2',
  'user delete ann:hunter2',
  'user grant-role ann:hunter2 reader',
  'get a --user ann:hunter2',
  'get a --password hunter2',
  'get a --endpoints http://ann:hunter2@a:1',
])('the hint for "%s" does not repeat the password', (typed) => {
  expect(hintsFor(typed.split(' ')).join()).toMatch(/^try: (coppice|etcdctl) (?!.*hunter2)/)
})

test.each(['--user=ann:hunter2', '--password=hunter2', '-uann:hunter2', '-token=hunter2'])(
  'the error for the unknown option %s does not repeat its value',
  (option) => {
    let printed = ''
    const own = buildProgram()
    for (const each of below(own)) each.configureOutput({ writeErr: (text) => void (printed += text) })
    expect(() => own.parse(['kv', 'get', 'a', option], { from: 'user' })).toThrow('unknown option')
    expect(printed).toMatch(/unknown option(?!.*hunter2)/)
  },
)

test.each([
  ['get a', 'coppice kv get KEY'],
  ['put a b', 'coppice kv put KEY VALUE'],
  ['get a/ --prefix --keys-only', 'coppice kv ls PREFIX'],
  ['get --prefix a/ --count-only', 'coppice kv count PREFIX'],
  ['get a c', 'coppice kv ls --start KEY --end KEY'],
  ['endpoint status --cluster', 'coppice status'],
  ['endpoint health', 'coppice status --check'],
  ['member list', 'coppice status'],
  ['member remove r3', 'coppice host remove ID'],
  ['snapshot save a.db', 'coppice backup FILE'],
  ['backup create a.db', 'coppice backup FILE'],
  ['lease grant 60', 'coppice kv put KEY VALUE --ttl DURATION'],
  ['lease revoke 0000000000000017', 'coppice session revoke --lease ID'],
  ['session revoke 0000000000abc123', 'coppice session revoke --lease ID'],
  ['lock list', 'coppice locks'],
  ['lock a sh -c job', 'coppice lock NAME -- COMMAND'],
  ['agent -dev', 'coppice dev'],
  ['compact 5', 'etcdctl --endpoints REPLICA …'],
  ['auth status', 'etcdctl --endpoints REPLICA …'],
])('the error for "%s" names "%s"', (typed, meant) => {
  expect(hintsFor(typed.split(' '))).toEqual([`try: ${meant}`])
})

test('the error for a flag of etcdctl or consul names the corresponding one', () => {
  expect(hintsFor(['kv', 'get', '-recurse', 'a/'])).toEqual(['in place of -recurse, write --prefix PREFIX'])
  expect(hintsFor(['--endpoints=http://a:1', 'get', 'a'])).toEqual([
    'try: coppice kv get KEY',
    'in place of --endpoints, write --config HOST:PORT',
  ])
})

test.each(['frobnicate', 'kv get a b c', 'kv put a b --ttl soon', 'kv', 'settle a', 'elect a -x -- job --rev'])(
  'the error for "%s" has no hint',
  (typed) => expect(hintsFor(typed.split(' '))).toEqual([]),
)

test.each([
  ['queue dead mail', 'queue jobs QUEUE --state dead'],
  ['settings', 'help settings'],
  ['config set history 1GiB', 'help settings'],
])('the guess "%s" leads to "%s"', (typed, meant) =>
  expect(hintsFor(typed.split(' '))).toEqual([`try: coppice ${meant}`]),
)

test('every hint names a command and flags that exist', () => {
  for (const meant of COMMAND_HINTS.flatMap(([, ...each]) => each)) {
    const { command, unknownOptions } = readLine(program, meant.split(' '))
    expect([command === program, unknownOptions], meant).toEqual([false, []])
  }
  const flags = [program, ...commands].flatMap(({ options }) => options.map(({ long }) => long))
  for (const [, meant] of FLAG_HINTS) expect(flags).toContain(meant.split(' ')[0])
})

test.each([
  ['2024-03-01T14:30:00Z', Date.UTC(2024, 2, 1, 14, 30)],
  ['2024-03-01 14:30:00,250+01:00', Date.UTC(2024, 2, 1, 13, 30, 0, 250)],
  ['2024-03-01T14:30-0230', Date.UTC(2024, 2, 1, 17)],
  ['2024-03-01 14:30', new Date(2024, 2, 1, 14, 30).getTime()],
  ['2024-03-01', new Date(2024, 2, 1).getTime()],
  ['@1709303400', Date.UTC(2024, 2, 1, 14, 30)],
])('the moment %s is a timestamp', (text, unixMs) => {
  expect(momentOption(text)).toEqual({ unixMs })
})

test('a moment that is no date, or is in the future, is rejected', () => {
  for (const text of ['2024-02-30', '2024-13-01', '2024-03-01T25:00Z', 'yesterday', ''])
    expect(() => momentOption(text), text).toThrow('must be an index')
  expect(() => momentOption('9999-01-01')).toThrow('in the future')
  expect(momentOption('1709303400')).toEqual({ index: 1_709_303_400 })
})
