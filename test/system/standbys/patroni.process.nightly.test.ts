// Patroni uses every URL of the member list, and learns of a lost leader only through its watch.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { canStartSite, startStandbySite, type StandbySite } from '../support/endpoint-site.ts'
import { findTool } from '../support/tools.ts'

const PROGRAM = fileURLToPath(new URL('../../oracles/postgresql/one-failover.mjs', import.meta.url))

test.skipIf(!canStartSite || findTool('patroni') === undefined).each([
  { condition: 'current', roundTripMs: 4 },
  { condition: 'slow', roundTripMs: 300 },
  { condition: 'full', roundTripMs: 4, fault: (site: StandbySite) => site.fillDisk() },
  { condition: 'cut off', roundTripMs: 4, fault: (site: StandbySite) => site.cutOff() },
])('Patroni fails over while its standby is $condition', { timeout: 360_000 }, async ({ roundTripMs, fault }) => {
  const dir = mkdtempSync(join(tmpdir(), 'patroni-'))
  chmodSync(dir, 0o755)
  onTestFinished(() => rmSync(dir, { recursive: true, maxRetries: 10 }))
  const site = await startStandbySite(roundTripMs)
  // Patroni chooses an endpoint at random, and stays with the first one that answers.
  site.setMemberReachable(false)
  const [file, ...prefix] = site.clients.on
  const args = [...prefix, process.execPath, PROGRAM, join(dir, 'nodes'), site.clients.standby]
  const child = spawn(file!, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  const lines: string[] = []
  for await (const line of createInterface(child.stdout)) {
    if (lines.push(line) > 1) continue
    site.setMemberReachable(true)
    await fault?.(site)
    child.stdin.write('\n')
  }
  await ended
  expect(lines).toEqual(['ready', 'failed over'])
})
