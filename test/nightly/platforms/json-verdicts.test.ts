// Replicas on different versions of Node must reach the same verdicts on JSON, or their states would diverge.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { platformNamed } from '../../process/support/platforms.js'

async function verdictsOn(node: string): Promise<{ readonly wrong: unknown[] }> {
  return JSON.parse((await promisify(execFile)(node, ['test/oracles/json-verdicts.mjs', '2', '50000'])).stdout)
}

test.for(['The oldest Node 20', 'The oldest Node 22', 'Node 24', 'Node 26'])(
  "the store's verdicts on JSON are the same on %s",
  async (name, { skip }) => {
    const platform = platformNamed(name)
    const [node] = (await platform.install(platform)) ?? skip('needs micromamba')
    const [here, there] = await Promise.all([process.execPath, node!].map(verdictsOn))
    expect(here!.wrong).toEqual([])
    expect(there).toEqual(here)
  },
)
