// Every program in examples/ does what it says, on a cluster of `coppice dev`.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { EXAMPLE_OUTPUT, expectExampleOutput } from '../support/example-output.ts'

const examples = fileURLToPath(new URL('../../../examples', import.meta.url))
const dev = Host.dev()
beforeAll(() => dev.start())
afterAll(() => dev.remove())

test.each(Object.keys(EXAMPLE_OUTPUT))('the example %s prints what it should', (name) =>
  expectExampleOutput(join(examples, name), dev),
)

test('every example is tested here and listed in the overview', () => {
  const programs = readdirSync(examples).filter((name) => name.endsWith('.mjs'))
  expect(programs.sort()).toEqual(Object.keys(EXAMPLE_OUTPUT).sort())
  const overview = readFileSync(join(examples, 'README.md'), 'utf8')
  expect(programs.filter((name) => !overview.includes(`](${name})`))).toEqual([])
})
