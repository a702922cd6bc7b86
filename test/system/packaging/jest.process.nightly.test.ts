// Jest in each setup that the manual names, with the package installed from its tarball. CI runs Jest's defaults.
import { join } from 'node:path'
import { afterAll, beforeAll, describe, onTestFinished, test } from 'vitest'
import { ForeignProject } from '../support/foreign-project.ts'
import { BROAD_TEST, expectPasses, JEST_VERSION, MANUAL_TEST, withImports } from '../support/jest.ts'
import { installedFromNpm } from '../support/runtimes.ts'
import { commandsOf, INSTALL_MS, packed, runScript } from '../support/tarball.ts'

const SLOW = { timeout: INSTALL_MS }
const JEST = 'node_modules/jest/bin/jest.js'
const PRESETS = [['@babel/preset-env', { targets: { node: 'current' } }]]

describe('a project', () => {
  const project = new ForeignProject()
  beforeAll(async () => {
    project.write('package.json', '{}')
    const tools = `jest@${JEST_VERSION} @types/jest@30 ts-jest@29 typescript@5.9 @babel/preset-env@7`
    await runScript(project, `npm install --ignore-scripts '${(await packed()).tarball}' ${tools}`)
  }, INSTALL_MS)
  afterAll(() => project.remove())

  test('with Babel passes', SLOW, async () => {
    project.write('babel/package.json', '{}')
    project.write('babel/babel.config.json', JSON.stringify({ presets: PRESETS }))
    project.write('babel/all.test.js', withImports(BROAD_TEST))
    await expectPasses(project, 3, [JEST, '--config=babel/package.json'])
  })

  test.for(['commonjs', 'nodenext'])('with ts-jest and the module setting %s passes', SLOW, async (module) => {
    const compilerOptions = { module, target: 'es2022', strict: true, esModuleInterop: true, skipLibCheck: true }
    project.write(`${module}/package.json`, JSON.stringify({ jest: { preset: 'ts-jest' } }))
    project.write(`${module}/tsconfig.json`, JSON.stringify({ compilerOptions }))
    project.write(`${module}/manual.test.ts`, withImports(MANUAL_TEST))
    await expectPasses(project, 1, [JEST, `--config=${module}/package.json`])
  })

  test('of ECMAScript modules passes with the command of the manual', SLOW, async () => {
    project.write('esm/package.json', '{ "type": "module" }')
    project.write('esm/all.test.js', `import { jest } from '@jest/globals'\n${withImports(BROAD_TEST)}`)
    const [, ...args] = commandsOf('docs/guide/testing.md', 'jest').trim().split(' ')
    await expectPasses(project, 3, [...args, '--config=esm/package.json'])
  })

  test('that transforms the package, as the manual of 0.9.0 advised, passes', SLOW, async () => {
    const transform = { '\\.c?js$': ['babel-jest', { presets: PRESETS }] }
    const config = {
      testMatch: ['**/former.test.js'],
      transform,
      transformIgnorePatterns: ['/node_modules/(?!@?coppice/)'],
    }
    project.write('former.test.js', MANUAL_TEST)
    await expectPasses(project, 1, [JEST, '--config', JSON.stringify(config)])
  })
})

const NEST_TEST = `import { Test } from '@nestjs/testing'
import { Db } from 'coppice'
import { startEmbedded } from 'coppice/embedded'
import { COPPICE, CoppiceModule } from 'coppice/nestjs'

test('a module injects the client', async () => {
  const cluster = await startEmbedded({ replicas: 1, listen: true })
  const module = await Test.createTestingModule({ imports: [CoppiceModule.forRoot({ url: cluster.url })] }).compile()
  await module.init()
  const db = module.get<Db>(COPPICE)
  await db.kv.put('greeting', 'hello')
  expect(await db.kv.get('greeting')).toBe('hello')
  await module.close()
  await cluster.close()
})
`

test.for([
  ['11.0.24', ''],
  ['12.1.0', '--type cjs --skip-skills --no-interactive'],
] as const)('a new project of the NestJS CLI %s passes', SLOW, async ([version, flags]) => {
  const project = new ForeignProject()
  onTestFinished(() => project.remove(), INSTALL_MS)
  const nest = join(await installedFromNpm('@nestjs/cli', version), '.bin/nest')
  await runScript(project, `'${nest}' new app --directory . --skip-git --skip-install -p npm ${flags}`)
  await runScript(project, `npm install --ignore-scripts node-cron@4 '${(await packed()).tarball}'`)
  project.write('src/manual.spec.ts', withImports(MANUAL_TEST))
  project.write('src/module.spec.ts', NEST_TEST)
  // The project has one test of its own.
  await expectPasses(project, 3, ['test', '--'], { command: 'npm' })
})
