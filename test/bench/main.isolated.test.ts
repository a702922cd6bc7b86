// Every program of `npm run bench -- NAME` tells how it is used.
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = fileURLToPath(new URL('../../', import.meta.url))
const plain = readdirSync(`${root}bench/src`, { recursive: true, encoding: 'utf8' }).flatMap(
  (file) => /^(.+)\/main\.mjs$/.exec(file)?.[1] ?? [],
)

// Those of TypeScript have a text of their own (optionsOf).
test.each(plain)('the help of the benchmark %s names its command', (name) => {
  const { status, stdout } = spawnSync(process.execPath, ['bench/main.mjs', name, '--help'], {
    cwd: root,
    encoding: 'utf8',
  })
  expect(status).toBe(0)
  expect(stdout).toContain(`npm run bench -- ${name}`)
})

test('the benchmarks are listed without a name, and an unknown name is refused', () => {
  const run = (...args: string[]) =>
    spawnSync(process.execPath, ['bench/main.mjs', ...args], { cwd: root, encoding: 'utf8' })
  expect(run().stdout).toMatch(/^ {2}peers +\w/m)
  expect(run('base')).toMatchObject({ status: 2, stderr: expect.stringContaining('no benchmark base; there are') })
})
