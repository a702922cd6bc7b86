// Two processes exclude each other from a data directory, whether they run this release or the previous one, and on any libuv.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, type TestContext } from 'vitest'
import { withoutSettings } from '../../kit/command.mjs'
import { ForeignProject, REPOSITORY } from '../../process/support/foreign-project.js'
import { platformNamed } from '../../process/support/platforms.js'
import { PREVIOUS } from '../../process/support/released-packages.js'
import { unpackPackages } from '../../released/archive.mjs'

/** The first libuv pads the name of an abstract socket, the second rejects a padded name, and the third takes both. */
const NODES = ['The oldest Node 20', 'Node 22.12', 'Node 26']
const PROGRAM = `
  import { lockDataDir } from '@coppice/runtime/server'
  console.log(await lockDataDir(process.argv[1], 'replica r1').then(() => 'locked', (error) => error.code))
  process.stdin.resume()`

const project = new ForeignProject()
const dirOf = (release: string) => (release === 'today' ? REPOSITORY : join(project.dir, release))
beforeAll(() => void unpackPackages(dirOf(PREVIOUS), PREVIOUS))
afterAll(() => project.remove())

/** Starts a process that tries to lock `dir` and lives until the end of the test. Resolves with its result. */
async function lock(release: string, name: string, dir: string, { skip }: TestContext): Promise<string> {
  const platform = platformNamed(name)
  const [node] = (await platform.install(platform)) ?? skip('needs micromamba')
  const child = spawn(node!, ['--input-type=module', '-e', PROGRAM, dir], {
    cwd: dirOf(release),
    env: withoutSettings(),
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const closed = once(child, 'close')
  onTestFinished(async () => void (child.kill(), await closed))
  const [output] = await Promise.race([once(child.stdout, 'data'), closed])
  return String(output).trim()
}

const processes = ['today', PREVIOUS].flatMap((release) => NODES.map((node) => [release, node] as const))

test.for(processes)('a lock of %s (%s) excludes other processes', async ([release, node], context) => {
  const dir = mkdtempSync(join(project.dir, 'data-'))
  expect(await lock(release, node, dir, context)).toBe('locked')
  const others = processes.filter(([other]) => other === 'today' || release === 'today')
  for (const other of others) expect(await lock(...other, dir, context), other.join(', ')).toBe('DIRECTORY_IN_USE')
  // A holder that has started on a full disk has no socket in the directory.
  rmSync(join(dir, 'lock.held'), { recursive: true, force: true })
  for (const other of NODES) expect(await lock('today', other, dir, context), other).toBe('DIRECTORY_IN_USE')
})
