// Finds the command that a rejected command line probably meant.
import { withoutSecrets } from '@coppice/protocol'
import type { Command } from 'commander'
import { shellWord } from '../base/command-line.js'
import { ETCDCTL_ONLY, FOREIGN_COMMANDS, FOREIGN_FLAGS } from './foreign.js'
import { isFlag, optionOf, pathOf, readLine, subcommandOf } from './line.js'
import { withPrefixAsOption } from './prefix.js'

/** A line in parts. Each flag is followed by its value, and `rest` begins with `--` or is empty. */
interface Parts {
  readonly words: string[]
  readonly flags: string[][]
  readonly rest: readonly string[]
}

/**
 * Returns a command that differs from the typed one and that `program` accepts, quoted for a shell. If only the name of
 * the command can be translated, returns the call of its help. A task that needs etcdctl gets etcdctl's command.
 */
export function suggestionFor(program: Command, args: readonly string[]): string | undefined {
  const typed = partsOf(program, withSeparator(program, args))
  const words = withKnownCommand(program, withoutPassword(typed.words))
  const { command, operands } = readLine(program, words)
  if (ETCDCTL_ONLY.test(words.join(' ')) && typed.flags.length === 0)
    return withoutSecrets(['etcdctl', '--endpoints', 'REPLICA', ...words].map(shellWord).join(' '))
  const meant = withKnownFlags(program, { ...typed, words })
  const keptRest = typed.words[0] === 'user' ? [] : typed.rest
  const lacksProgram = command.registeredArguments[1]?.name() === 'command' && operands.length === 1
  const rest = lacksProgram && typed.rest.length < 2 ? ['--', 'COMMAND'] : keptRest
  const line = meant === undefined ? args : [...meant.words, ...meant.flags.flat(), ...rest]
  const isSame = line.toSorted().join('\0') === args.toSorted().join('\0')
  if (!isSame && isAccepted(program, line)) return withoutSecrets(['coppice', ...line].map(shellWord).join(' '))
  return command === readLine(program, args).command ? undefined : `coppice ${pathOf(command).join(' ')} --help`
}

/** etcdctl's `user` commands take NAME:PASSWORD, and a word after the name may be meant as a password too. */
function withoutPassword(words: readonly string[]): readonly string[] {
  const [noun, verb = '', name, ...more] = words
  if (noun !== 'user' || name === undefined) return words
  return [noun, verb, name.split(':')[0]!, ...(verb.endsWith('-role') ? more : [])]
}

/** consul takes the program of a lock and its flags without `--` before them. */
function withSeparator(program: Command, args: readonly string[]): readonly string[] {
  const { command, operands, unknownOptions } = readLine(program, args)
  const start = operands[1]?.at ?? Infinity
  const hasProgramFlags = command.registeredArguments[1]?.name() === 'command' && (unknownOptions[0]?.at ?? 0) > start
  return hasProgramFlags && !args.includes('--') ? args.toSpliced(start, 0, '--') : args
}

function partsOf(program: Command, args: readonly string[]): Parts {
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const parts: Parts = { words: [], flags: [], rest: args.slice(end) }
  for (let at = 0; at < end; at++) {
    const word = args[at]!
    if (!isFlag(word)) {
      parts.words.push(word)
      continue
    }
    const { command } = readLine(program, withKnownCommand(program, parts.words))
    const name = word.replace(/^--?/, '')
    const own = optionOf(command, word) ?? optionOf(command, `--${name}`)
    const next = args[at + 1]
    // `-w` is also a switch of this program, and `--prefix` may be one.
    const takesValue = name === 'w' ? isFormat(next) : (own?.required ?? FOREIGN_FLAGS.get(name)?.takesValue === true)
    parts.flags.push(takesValue && at + 1 < end && !isFlag(next!) ? [word, args[++at]!] : [word])
  }
  return parts
}

function isFormat(word: string | undefined): boolean {
  return word === 'json' || word === 'table'
}

/** Replaces the words of a foreign command, and completes a subcommand of `kv` that was typed without it. */
function withKnownCommand(program: Command, words: readonly string[]): string[] {
  const typed = words.map((word) => (/^[\w-]+$/.test(word) ? word : '?')).join(' ')
  for (const [pattern, meant] of FOREIGN_COMMANDS) {
    const match = pattern.exec(typed)?.[0].split(' ')
    if (match?.every((word, i) => word === words[i]) !== true) continue
    const replacement = meant.split(' ')
    return replacement.at(-1) === '.' ? replacement.slice(0, -1) : [...replacement, ...words.slice(match.length)]
  }
  const [first = ''] = words
  const isOfKv = subcommandOf(program, first) === undefined && subcommandOf(subcommandOf(program, 'kv')!, first)
  const known = isOfKv ? ['kv', ...words] : [...words]
  // etcdctl reads a range between two keys.
  const [kv, get, start, end, ...more] = known
  const isRange = kv === 'kv' && get === 'get' && end !== undefined && more.length === 0
  return isRange ? ['kv', 'ls', `--start=${start}`, `--end=${end}`] : known
}

/** Returns undefined if a flag has no translation. */
function withKnownFlags(program: Command, { words, flags }: Parts): Omit<Parts, 'rest'> | undefined {
  const meant = { words, flags: [] as string[][] }
  const nameOf = (flag: string): string => flag.replace(/^--?|=.*/gs, '')
  const isGiven = (name: string): boolean => flags.some(([flag]) => nameOf(flag!) === name)
  // consul's -cas without an index writes only a new key. An unconditional write is no translation of that.
  if (isGiven('cas') && !isGiven('modify-index')) meant.flags.push(['--if-absent'])
  if (pathOf(readLine(program, words).command).join(' ') === 'kv get') {
    const instead = [...FOREIGN_FLAGS].find(([name, { insteadOfGet }]) => insteadOfGet && isGiven(name))?.[1]
      .insteadOfGet
    const start = isGiven('from-key') ? ['--start'] : []
    if (instead !== undefined) meant.words = ['kv', ...instead, ...start, ...words.slice(2)]
  }
  const { command, operands } = readLine(program, meant.words)
  // Without a flag that selects keys, any other command would do something else than the user asked for.
  const isRead = ['ls', 'count'].includes(command.name())
  for (const [flag, ...value] of flags as [string, ...string[]][]) {
    const name = nameOf(flag)
    const values = flag.includes('=') ? [flag.slice(flag.indexOf('=') + 1)] : value
    const own = optionOf(command, `--${name}`) ?? optionOf(command, `-${name}`)
    const foreign = FOREIGN_FLAGS.get(name)
    // The user adds an access token again; it must not reach a log.
    if (name === 'token' && !/^\d+$/.test(values[0] ?? '')) continue
    if (own !== undefined && (own.required || values.length === 0))
      meant.flags.push(optionOf(command, flag.split('=')[0]!) === own ? [flag, ...value] : [own.long!, ...values])
    else if (foreign === undefined || (foreign.insteadOfGet !== undefined && !isRead)) return undefined
    else if (foreign.flag?.includes('=') === true) meant.flags.push(foreign.flag.split('='))
    else if (foreign.flag !== undefined) {
      // A watch starts from a version, and a read is at one.
      const known = foreign.flag === '--at' && command.name() === 'watch' ? '--from' : foreign.flag
      meant.flags.push([
        known,
        ...values.map((each) => (known === '--config' ? each.replace(/https?:\/\/([^,]*@)?/g, '') : each)),
      ])
    }
  }
  // consul reads and deletes every key when no prefix is given.
  const bare = meant.flags.find((each) => each.join() === '--prefix')
  if (operands.length === 0 && flags.some(([flag]) => nameOf(flag!) !== 'prefix') && command.name() === 'get')
    bare?.push('')
  return meant
}

function isAccepted(program: Command, args: readonly string[]): boolean {
  const { command, operands, options, unknownOptions } = readLine(program, withPrefixAsOption(program, args))
  const wanted = command.registeredArguments
  return (
    (command.commands.length === 0 || wanted.length > 0) &&
    unknownOptions.length === 0 &&
    options.every(({ option, value }) => !option.required || value !== undefined) &&
    operands.length >= wanted.filter(({ required }) => required).length &&
    (operands.length <= wanted.length || wanted.at(-1)?.variadic === true)
  )
}
