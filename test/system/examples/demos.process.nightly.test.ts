// The demos of the README run from start to audit.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

const cwd = fileURLToPath(new URL('../../..', import.meta.url))
const { scripts } = JSON.parse(readFileSync(`${cwd}package.json`, 'utf8'))

test.each([
  ['bank', '10 accounts hold 10000 of 10000'],
  ['lock', '24 of 24 turns are recorded, with rising fencing tokens'],
])('the %s demo kills a client and the primary, and ends with its audit', async (name, summary) => {
  const env = { COPPICE_URL: 'not the cluster of the demo' }
  const { code, out, err } = await runNode(scripts[`demo:${name}`].split(' ').slice(1), {
    cwd,
    env,
    timeoutMs: 170_000,
  })
  expect(code, out + err).toBe(0)
  expect(out).toMatch(/\| killed by SIGKILL\n[^]*== Killing the primary (r\d)[^]*\1 died \(SIGKILL\)/)
  expect(out).not.toMatch(/restore/i)
  expect(out.trimEnd().split('\n').at(-1)).toBe(`audit passed: ${summary}`)
})

test("a dev cluster says that it runs the bank, whose counts end with the dashboard's address", async () => {
  const dev = Host.dev()
  onTestFinished(() => dev.remove())
  await dev.start(['--demo', '--config-servers', '1', '--replicas', '1', '--spares', '0'])
  const counts = await until('counts of the bank', () => /^.* transfers .*(?=\n)/m.exec(dev.output)?.[0])
  expect(dev.output).toContain('running the bank demo')
  expect(counts).toContain(`right │ look: http://${dev.clusterJson.configServers[0]!.address}/`)
})
