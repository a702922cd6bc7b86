// Servers run the bundled command, which starts from a code cache and lacks the simulator's scenarios and mutants.
import { readFileSync } from 'node:fs'
import { SCENARIOS } from '@coppice/sim'
import { PAXOS_MUTANTS } from '@coppice/sim/internal/kit'
import { expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'

test('the bundled command has the simulator, but not its scenarios and mutants', () => {
  const code = readFileSync(new URL('../../../dist/packages/cli/bundle/main.cjs', import.meta.url), 'utf8')
  expect(code).toContain('function runSeed(')
  const names = [...SCENARIOS, ...PAXOS_MUTANTS].map(({ name }) => name)
  expect(names.length).toBeGreaterThan(50)
  expect(names.filter((name) => code.includes(JSON.stringify(name)))).toEqual([])
})

test('a code cache that a server saves at its exit is accepted at the next start', async () => {
  const tuning = new URL('../../../packages/runtime/dist/process/gc-tuning.js', import.meta.url)
  const save = `
    const script = new vm.Script('1 + 1')
    process.once('exit', () => fs.writeSync(1, script.createCachedData().toString('hex')))
    import('${tuning}').then((gc) => gc.tuneCollector())`
  const { out: cache } = await runNode(['-e', save])
  const load = `new vm.Script('1 + 1', { cachedData: Buffer.from('${cache}', 'hex') }).cachedDataRejected`
  expect(await runNode(['-p', load])).toMatchObject({ out: 'false\n' })
})
