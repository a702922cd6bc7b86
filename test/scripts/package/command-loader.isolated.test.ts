// Where the command's loader keeps compiled code, if the user cannot write to the installation. The bundle is a small one
// that prints the caches which the loader has read.
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const [USER, OTHER] = [65_534, 65_533]
const SPY = `const fs = require('node:fs'), read = fs.readFileSync
fs.readFileSync = (file, ...more) => {
  const content = read(file, ...more)
  if (String(file).includes('cache/')) console.log(file)
  return content
}`

let dir: string
const at = (...path: string[]): string => join(dir, ...path)
const caches = (path = 'home/.cache/coppice'): string[] => (fs.existsSync(at(path)) ? fs.readdirSync(at(path)) : [])

function install(hash: string): void {
  const bundle = `// ${hash}\n(function (module) { module.exports = { runProcess: async () => {} } })`
  fs.writeFileSync(at('bundle/main.cjs'), bundle)
}

/** Returns the directory of the cache that the run has read, or ''. */
function run(uid: number, env: Record<string, string> = {}): string {
  const args = ['--require', at('spy.cjs'), at('bin/coppice.cjs'), 'kv', 'get', 'key']
  const ran = spawnSync(process.execPath, args, { uid, gid: uid, env: { HOME: at('home'), ...env }, encoding: 'utf8' })
  expect(ran).toMatchObject({ status: 0, stderr: '' })
  return ran.stdout.slice(dir.length + 1).replace(/\/kv\.[^/]*$/, '')
}

describe.skipIf(process.getuid?.() !== 0)('the code cache', () => {
  beforeEach(() => {
    dir = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'coppice-code-')))
    fs.chmodSync(dir, 0o755)
    for (const name of ['bin', 'bundle', 'home']) fs.mkdirSync(at(name), 0o755)
    fs.chownSync(at('home'), USER, USER)
    fs.copyFileSync(new URL('../../../scripts/package/command-loader.cjs', import.meta.url), at('bin/coppice.cjs'))
    fs.writeFileSync(at('spy.cjs'), SPY)
    install('first')
  })
  afterEach(() => fs.rmSync(dir, { recursive: true }))

  test('stays in an installation that is writable, and serves its other users', () => {
    expect([run(0), run(0), run(USER)]).toEqual(['', 'bundle/cache', 'bundle/cache'])
    expect(caches()).toEqual([])
  })

  test("is otherwise in the user's cache directory, which keeps only that of the last release", () => {
    expect([run(USER), run(USER)]).toEqual(['', 'home/.cache/coppice'])
    expect(fs.statSync(at('home/.cache/coppice')).mode & 0o777).toBe(0o700)
    install('later')
    expect(run(USER)).toBe('')
    expect(caches()).toEqual([expect.stringContaining('later')])
    const elsewhere = { XDG_CACHE_HOME: at('home/my-cache') }
    expect([run(USER, elsewhere), run(USER, elsewhere)]).toEqual(['', 'home/my-cache/coppice'])
  })

  test.each(['home', 'home/.cache', 'home/.cache/coppice'])('is not read if another user can write to %s', (path) => {
    run(USER)
    fs.chmodSync(at(path), 0o777)
    expect(run(USER)).toBe('')
    fs.chmodSync(at(path), 0o755)
    expect(run(USER)).toBe('home/.cache/coppice')
    fs.chownSync(at(path), OTHER, OTHER)
    expect(run(USER)).toBe('')
  })

  test('is left out without a home directory', () => {
    expect([run(USER, { HOME: at('missing') }), run(USER, { HOME: at('missing') })]).toEqual(['', ''])
  })
})
