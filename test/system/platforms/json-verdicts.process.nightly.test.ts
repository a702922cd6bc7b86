// Replicas on different versions of Node must reach the same verdicts and merges, or their states would diverge.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { platformNamed } from '../support/platforms.ts'

async function verdictsOn(node: string): Promise<{ readonly wrong: unknown[] }> {
  return JSON.parse((await promisify(execFile)(node, ['test/oracles/json-verdicts.mjs', '2', '50000'])).stdout)
}

const NODES = ['The oldest Node 26', 'The Node of conda-forge']
/** Merges two maps. After the first, `JSON.parse` of Node 24 and 26 reads the last name of the second as a backslash. */
const MERGES = String.raw`
  import { startEmbedded } from '@coppice/embedded'
  const cluster = await startEmbedded({ replicas: 1 })
  const db = await cluster.connect()
  for (const [key, name] of [['first', '\\'], ['second', '\n']]) {
    const value = JSON.stringify({ a: 1, [name]: 2 })
    await db.kv.merge([{ key, type: 'map<counter>', lca: { version: 0 }, incoming: { value } }])
  }
  console.log(await db.kv.get('second'))
  await cluster.close()`

test.for(NODES)('a merge keeps escaped field names on %s', async (name, { skip }) => {
  const platform = platformNamed(name)
  const [node] = (await platform.install(platform)) ?? skip('needs micromamba')
  const { stdout } = await promisify(execFile)(node!, ['--input-type=module', '--eval', MERGES])
  expect(JSON.parse(stdout)).toEqual({ a: 1, '\n': 2 })
})

test.for(NODES)("the store's verdicts on JSON are the same on %s", async (name, { skip }) => {
  const platform = platformNamed(name)
  const [node] = (await platform.install(platform)) ?? skip('needs micromamba')
  const [here, there] = await Promise.all([process.execPath, node!].map(verdictsOn))
  expect(here!.wrong).toEqual([])
  expect(there).toEqual(here)
})
