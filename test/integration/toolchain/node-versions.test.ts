// The supported versions of Node have every API that the packages use, and are stated alike everywhere.
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { nodeProblem } from '../../../bin/node-version.cjs'
import { toolsProblem } from '../../../scripts/setup.mjs'

const root = new URL('../../../', import.meta.url)
const isFitNode = (version: string) => nodeProblem(version) === undefined

test('a version of Node without crc32 is refused', () => {
  expect(['20.15.0', '20.20.2', '22.2.0', '22.14.0', '23.0.0', '24.1.0'].filter((each) => !isFitNode(each))).toEqual([])
  expect(['18.20.0', '20.14.1', '21.7.3', '22.0.0', '22.1.0'].filter(isFitNode)).toEqual([])
})

const runWith = (preload: string, ...args: string[]) =>
  spawnSync(process.execPath, ['--import', `data:text/javascript,${preload}`, ...args], { cwd: root, encoding: 'utf8' })

test('the command refuses Node 22.7.0 by name', () => {
  const ran = runWith(
    `Object.defineProperty(process.versions, 'node', { value: '22.7.0' })`,
    'bin/coppice.js',
    '--version',
  )
  expect(ran).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^Coppice cannot run on Node 22.7.0,[^\n]*\n$/),
  })
  expect(['22.6.0', '22.8.0'].filter(isFitNode)).toHaveLength(2)
})

test('the test runner names the versions of Node that its tools need', () => {
  const ran = runWith(
    `Object.defineProperty(process.versions, 'node', { value: '20.18.3' })`,
    'test/runner/main.mjs',
    'quick',
  )
  expect(ran).toMatchObject({ status: 1, stdout: expect.stringMatching(/need Node 20\.19.*this is Node 20\.18\.3/) })
  const { packages } = JSON.parse(readFileSync(new URL('package-lock.json', root), 'utf8'))
  for (const tool of ['oxlint', 'vite', 'knip'])
    expect(packages[`node_modules/${tool}`].engines.node).toBe('^20.19.0 || >=22.12.0')
  const versions = ['20.18.3', '20.19.0', '22.11.0', '22.12.0', '24.0.0']
  expect(versions.filter((each) => toolsProblem(each) === undefined)).toEqual(['20.19.0', '22.12.0', '24.0.0'])
})

test('the library refuses Node 22.7.0 too', () => {
  const preload = `Object.defineProperty(process.versions, 'node', { value: '22.7.0' })`
  const { stderr } = runWith(preload, 'packages/runtime/dist/process/node-bytes.js')
  expect(stderr).toContain('Coppice cannot run on Node 22.7.0')
})

test('every package states the same versions of Node', () => {
  const packages = readdirSync(new URL('packages', root)).map((name) => `packages/${name}/package.json`)
  for (const file of ['package.json', ...packages]) {
    const { engines } = JSON.parse(readFileSync(new URL(file, root), 'utf8')) as { engines: { node: string } }
    expect({ file, ...engines }).toEqual({ file, node: '^20.15 || 22.2 - 22.6 || >=22.8' })
  }
})
