// `npm test` on a reader's machine: without root in an unusual clone, and with a Node that is too old.
import { spawn } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { endOf } from '../../kit/command.mjs'
import { condaPrograms } from '../../kit/conda.mjs'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { NOBODY, platformNamed } from '../support/platforms.ts'
import { INSTALL_MS, packed, runScript } from '../support/tarball.ts'

const isRoot = process.getuid?.() === 0
const home = new ForeignProject()
const clone = join(home.dir, 'my server/coppice')

beforeAll(async () => {
  // Git for Windows has this setting by default.
  await runScript(home, `git clone -q --config core.autocrlf=true '${(await packed()).clone}' '${clone}'`)
}, INSTALL_MS)
afterAll(() => home.remove(), INSTALL_MS)

test('on Node 24, npm test names the version that it needs before it installs anything', async ({ skip }) => {
  const bin = await condaPrograms('node', '24', ['nodejs'])
  if (bin === undefined) return skip('needs micromamba')
  const env = { PATH: `${bin}:${process.env['PATH']}` }
  const ran = await home.run(['--prefix', clone, 'test'], { command: 'npm', env })
  expect(ran).toMatchObject({ code: 1, out: expect.stringMatching(/needs Node 26.*this is Node 24/) })
  expect(existsSync(join(clone, 'node_modules'))).toBe(false)
}, 600_000)

test('npm test passes without root, with core.autocrlf, in a path with a space and "server"', async ({ skip }) => {
  const platform = platformNamed('The Node of conda-forge')
  const [node] = (await platform.install(platform)) ?? skip('needs micromamba')
  const readme = readFileSync(join(clone, 'README.md'), 'utf8')
  expect(readme).not.toContain('\r')
  // The README asks the reader to save its first program in the clone.
  writeFileSync(join(clone, 'first.mjs'), /^```ts\n(.*?)^```/ms.exec(readme)![1]!)
  // The other user can read neither root's settings of npm nor, often, root's installation of Node.
  await runScript(
    home,
    `cp -a '${REPOSITORY}/node_modules' '${clone}' && cp -a '${dirname(dirname(node!))}' node
    ${isRoot ? `chown -Rh ${NOBODY}:${NOBODY} .` : ''}`,
  )
  const user = isRoot ? { uid: NOBODY, gid: NOBODY } : {}
  const OPENSSL_CONF = `${home.dir}/node/ssl/openssl.cnf`
  const env = { HOME: home.dir, PATH: `${home.dir}/node/bin:/usr/bin:/bin`, OPENSSL_CONF }
  const { code, out, err } = await endOf(spawn('npm', ['test'], { cwd: clone, env, ...user }))
  expect(code, `${out.slice(-8000)}${err.slice(-4000)}`).toBe(0)
  expect(out).toMatch(/^\d{4,} passed, 0 failed\n$/m)
}, 1_800_000)
