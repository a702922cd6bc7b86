// Servers run the bundled command, which starts from a code cache.
import { expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'

test('a code cache that a server saves at its exit is accepted at the next start', async () => {
  const tuning = new URL('../../../packages/runtime/src/process/gc-tuning.ts', import.meta.url)
  const save = `
    const script = new vm.Script('1 + 1')
    process.once('exit', () => fs.writeSync(1, script.createCachedData().toString('hex')))
    import('${tuning}').then((gc) => gc.tuneCollector())`
  const { out: cache } = await runNode(['-e', save])
  const load = `new vm.Script('1 + 1', { cachedData: Buffer.from('${cache}', 'hex') }).cachedDataRejected`
  expect(await runNode(['-p', load])).toMatchObject({ out: 'false\n' })
})
