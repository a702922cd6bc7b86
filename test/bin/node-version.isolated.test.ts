// Unsupported versions of Node are refused by name, and the supported ones are stated alike everywhere.
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { nodeProblem } from '../../bin/node-version.cjs'

const root = new URL('../../', import.meta.url)
const isFitNode = (version: string) => nodeProblem(version) === undefined

test('Node 26.9 and later are accepted', () => {
  const fit = ['26.9.0', '26.10.0', '27.0.0', '100.0.0']
  expect(['9.11.2', '20.20.2', '24.16.0', '25.9.0', '26.0.0', '26.8.2', ...fit].filter(isFitNode)).toEqual(fit)
})

// With VITEST set, the runner's imports would build the bundle as those of a test file do.
const options = { cwd: root, encoding: 'utf8', env: { ...process.env, VITEST: undefined } } as const
const runWith = (preload: string, ...args: string[]) =>
  spawnSync(process.execPath, ['--import', `data:text/javascript,${preload}`, ...args], options)

const AS_NODE_24 = `Object.defineProperty(process.versions, 'node', { value: '24.16.0' })`
const REFUSAL = 'Coppice needs Node 26.9 or later, but this is Node 24.16.0.'

test('the command refuses an older Node by name, in one line', () => {
  const ran = runWith(AS_NODE_24, 'bin/coppice.js', '--version')
  expect(ran).toMatchObject({ status: 1, stdout: '', stderr: `${REFUSAL}\n` })
})

test('the test runner refuses an older Node by name', () => {
  const ran = runWith(AS_NODE_24, 'test/runner/main.mjs', 'quick')
  expect(ran).toMatchObject({ status: 1, stdout: expect.stringContaining(REFUSAL) })
})

test('every package states the same versions of Node', () => {
  const packages = readdirSync(new URL('packages', root)).map((name) => `packages/${name}/package.json`)
  for (const file of ['package.json', ...packages]) {
    const { engines } = JSON.parse(readFileSync(new URL(file, root), 'utf8')) as { engines: { node: string } }
    expect({ file, ...engines }).toEqual({ file, node: '>=26.9' })
  }
})
