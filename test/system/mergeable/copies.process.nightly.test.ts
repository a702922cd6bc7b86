// Working copies in real processes: killed with kill -9 wherever they are, while members of the
// cluster are, too.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { counter, openWorkspace, record, set } from '@coppice/mergeable'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'

const client = fileURLToPath(new URL('../support/copies-client.mjs', import.meta.url))
const LIST = record({ n: counter(), seen: set() })
const dev = Host.dev()
beforeAll(() => dev.start())
afterAll(() => dev.remove())

/** Kills a process once it has printed that many lines, and resolves with its lines. */
function killedBehind(lines: number, url: string, dir: string): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const output: string[] = []
    const child = spawn(process.execPath, [client, url, dir, 'list'], { stdio: ['ignore', 'pipe', 'inherit'] })
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (output.push(line) === lines) child.kill('SIGKILL')
    })
    child.once('error', reject)
    child.once('close', (code) => (code === null ? resolve(output) : reject(new Error(`a client ended with ${code}`))))
  })
}

test('every stored edit is merged once while clients and the primary are killed', async () => {
  const url = `coppice://${dev.clusterJson.configServers.map(({ address }) => address).join(',')}`
  const dirs = ['ada', 'bob'].map((name) => join(dev.dataDir, name))
  const stored: string[] = []
  const lives = async (dir: string): Promise<void> => {
    for (let life = 0; life < 6; life++) stored.push(...(await killedBehind(1 + ((life * 5) % 11), url, dir)))
  }
  await Promise.all([...dirs.map(lives), dev.coppice(['chaos', 'kill', 'primary'])])

  const db = await connect(url, { timeout: '60s' })
  for (const dir of dirs) {
    const workspace = await openWorkspace(db, { dir })
    expect(await (await workspace.open('list', LIST)).sync()).toHaveProperty('merged')
    await workspace.close()
  }
  const { n, seen } = LIST.view(LIST.fromJson(JSON.parse((await db.kv.getMergeable('list'))!.value)))
  expect(n).toBe(seen.length)
  expect(stored.filter((name) => !seen.includes(name))).toEqual([])
  await db.close()
})
