// A clone runs its sources without a build, and never uses a bundle that is older than they are.
import { spawn } from 'node:child_process'
import { existsSync, readFileSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { supervise, withoutSettings } from '../../kit/command.mjs'
import { ForeignProject } from '../support/foreign-project.ts'
import { INSTALL_MS, packed, runScript } from '../support/tarball.ts'

const clone = new ForeignProject()
const EDITED = 'packages/protocol/src/parsing/duration.ts'
const BUNDLED_COMMAND = 'dist/packages/cli/bin/coppice.js'
const edit = (code: string) => clone.write(EDITED, readFileSync(join(clone.dir, EDITED), 'utf8') + code)
const command = () => clone.run(['bin/coppice.js', 'kv', '--help'])

beforeAll(async () => {
  const { clone: built } = await packed()
  await runScript(clone, `git clone -q '${built}' . && cp -al '${built}/node_modules' . && cp -a '${built}/dist' .`)
  clone.write('imports.mjs', `import { connect } from 'coppice'\nconsole.log(typeof connect)`)
  clone.write('requires.cjs', `console.log(typeof require('coppice').connect)`)
}, INSTALL_MS)
afterAll(() => clone.remove())

test('a bundle is used as long as the sources have the same content', async () => {
  edit('')
  expect(await clone.run(['imports.mjs'])).toEqual({ code: 0, out: 'function\n', err: '' })
  expect(await command()).toMatchObject({ code: 0, err: '' })
  expect(readFileSync(join(clone.dir, 'dist/entries/index.js'), 'utf8')).toContain('../chunks/')
})

test('an import of an outdated bundle fails with the remedy, also if the edited file keeps its time', async () => {
  const path = join(clone.dir, EDITED)
  const { atime, mtime } = statSync(path)
  // The bundle now counts as made after every file of the copy.
  const readAt = new Date(Date.now() + 1)
  utimesSync(join(clone.dir, 'dist/packages/.inputs'), readAt, readAt)
  edit(`console.error('edited')\n`)
  const setTimeBack = () => (utimesSync(path, atime, mtime), statSync(path).ctimeMs)
  await expect.poll(setTimeBack).toBeGreaterThan(readAt.getTime())
  for (const args of [['imports.mjs'], ['requires.cjs'], ['--no-experimental-require-module', 'requires.cjs']])
    expect(await clone.run(args)).toMatchObject({ code: 1, err: expect.stringContaining('npm run setup') })
})

test('the command then runs the sources, and so do programs', async () => {
  expect(await command()).toMatchObject({ code: 0, err: 'edited\n' })
  for (const program of ['imports.mjs', 'requires.cjs'])
    expect(await clone.run([program])).toEqual({ code: 0, out: 'function\n', err: 'edited\n' })
  expect(existsSync(join(clone.dir, 'dist/packages/vkv/dist/browser.js'))).toBe(false)
})

test("`npm start` runs a user's machine and the dashboard from the sources, and builds nothing", async () => {
  await runScript(clone, `git checkout -q ${EDITED} && rm -r dist node_modules/.cache/node && npm run prepare`)
  const flags = ['--port', '0', '--replicas', '1', '--spares', '0', '--config-servers', '1']
  const started = spawn(process.execPath, ['scripts/start.mjs', ...flags, '--machine', 'examples/machine/seats.mjs'], {
    cwd: clone.dir,
    env: withoutSettings(),
  })
  const ended = supervise(started)
  onTestFinished(async () => {
    started.kill()
    await ended
  })
  let out = ''
  for (const stream of [started.stdout, started.stderr]) stream.on('data', (data) => (out += data))
  await expect.poll(() => out, { timeout: 120_000 }).toContain('ready: coppice://')
  const [, address] = /ready: coppice:\/\/([\d.:]+)/.exec(out)!

  const ran = await clone.run(['examples/machine/app.mjs', 'ada'], { env: { COPPICE_URL: `coppice://${address}` } })
  expect(ran).toMatchObject({ code: 0, out: expect.stringContaining('a seat is held for ada') })
  expect(await (await fetch(`http://${address}/page/main.js`)).text()).toContain('from "./base/dom.js"')
  expect(existsSync(join(clone.dir, BUNDLED_COMMAND))).toBe(false)
})
