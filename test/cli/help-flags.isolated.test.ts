// The examples of --help use commands and flags that exist. The nightly tier runs them.
import { expect, test } from 'vitest'
import { buildProgram } from '../../packages/cli/src/program.ts'
import { helpExamples } from '../system/support/help-examples.ts'

const program = buildProgram()

/** The flags in a call of `coppice` that neither its subcommand nor a parent of that has. */
function unknownFlagsIn(call: string): string[] {
  const args = call.split(' -- ')[0]!.split(/\s+/)
  const path = [program]
  for (const arg of args)
    path.push(...path.at(-1)!.commands.filter((each) => [each.name(), ...each.aliases()].includes(arg)))
  expect(path.length, `the subcommand of ${call}`).toBeGreaterThan(1)
  const known = ['--help', ...path.flatMap(({ options }) => options.flatMap(({ short, long }) => [short, long]))]
  return args.filter((arg) => /^--?[a-z]/.test(arg) && !known.includes(arg.split('=')[0]))
}

test('every example of the help names a command and flags that exist', () => {
  expect(unknownFlagsIn('coppice kv get a --ttl 1s')).toEqual(['--ttl'])
  const calls = helpExamples().flatMap((line) => line.match(/(?<![\w/.-])coppice [^|;&)>]+/g) ?? [])
  expect(calls.length).toBeGreaterThan(50)
  expect(calls.filter((call) => unknownFlagsIn(call).length > 0)).toEqual([])
})
