// A command that selects keys or locks by a prefix takes it in two forms: as `--prefix TEXT`, and as an operand with
// the switch `--prefix`, which is etcdctl's form. A command that has nothing else to take also takes the bare operand.
import { Option, type Command } from 'commander'
import { isFlag, readLine } from './line.ts'

/** Gives a command whose operand is a prefix the option that means the same. */
export function addPrefixOption(command: Command): void {
  if (command.registeredArguments[0]?.name() !== 'prefix') return
  command.addOption(new Option('--prefix <text>', 'the same as the argument').conflicts('exact'))
  command.hook('preAction', () => {
    const { prefix } = command.opts<{ prefix?: string }>()
    if (prefix === undefined) return
    if (command.args.length > 0) command.error('error: give the prefix either as an argument or with --prefix')
    command.processedArgs[0] = prefix
  })
}

/**
 * Rewrites the other forms as `--prefix=TEXT`. Without an operand, `--prefix` always takes the next word. An unset
 * variable in `kv del --prefix $DIR` is thus an error, and does not select every key.
 */
export function withPrefixAsOption(program: Command, args: readonly string[]): readonly string[] {
  const { command, options, operands } = readLine(program, args)
  const argument = command.registeredArguments[0]?.name()
  const prefix = command.options.find(({ long }) => long === '--prefix')
  if (prefix === undefined || !['key', 'prefix', undefined].includes(argument)) return args
  const given = options.filter(({ option }) => option === prefix)
  if (given.length === 0) {
    const isBare = argument === undefined && prefix.mandatory && operands.length === 1
    return isBare ? args.with(operands[0]!.at, `--prefix=${operands[0]!.text}`) : args
  }
  const { text, at, value } = given[0]!
  if (given.length > 1 || text !== '--prefix' || (value !== undefined && !isFlag(value))) return args
  const others = args.toSpliced(at, 1)
  const [operand, ...more] = readLine(program, others).operands
  if (operand === undefined || more.length > 0) return args
  return args.with(at, `--prefix=${operand.text}`).toSpliced(operand.at < at ? operand.at : operand.at + 1, 1)
}
