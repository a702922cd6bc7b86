#!/usr/bin/env node
// Checks that a real etcd gives the answers in test/vectors/etcd-api.json, against which our own API is tested.
//
//   node scripts/check-etcd-api.mjs            starts the etcd on PATH, on loopback, with temporary data
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stories, play } from './etcd-api/stories.mjs'

const dir = mkdtempSync(join(tmpdir(), 'etcd-api-'))
const [client, peer] = [await freeUrl(), await freeUrl()]
const etcd = spawn(
  'etcd',
  [
    ...['--data-dir', join(dir, 'data'), '--listen-client-urls', client, '--advertise-client-urls', client],
    ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', `default=${peer}`],
  ],
  { stdio: 'ignore' },
)
const ended = once(etcd, 'exit').catch((error) => {
  console.log(`skipped: no etcd can be started (${error.message}); Debian has it as etcd-server`)
  process.exit(0)
})
try {
  await untilReady()
  let wrong = 0
  for (const story of stories) {
    const problems = await play(story, `${client}/v3`)
    wrong += problems.length
    console.log(`${problems.length === 0 ? 'as written' : 'OTHERWISE'}: ${story.story}`)
    for (const problem of problems) console.log(`  ${problem}`)
  }
  process.exitCode = wrong === 0 ? 0 : 1
} finally {
  etcd.kill()
  await ended
  rmSync(dir, { recursive: true })
}

async function untilReady() {
  for (;;) {
    const answer = await fetch(`${client}/health`).catch(() => undefined)
    if (answer?.ok) return
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

async function freeUrl() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await new Promise((resolve) => server.close(resolve))
  return `http://127.0.0.1:${port}`
}
