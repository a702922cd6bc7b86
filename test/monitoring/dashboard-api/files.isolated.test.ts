// The page that every server serves, as a browser asks for it.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { afterAll, beforeAll, expect, test } from 'vitest'

const FILES = fileURLToPath(new URL('../../../packages/dashboard/static', import.meta.url))
const dir = mkdtempSync(join(tmpdir(), 'coppice-page-'))
let server: Awaited<ReturnType<typeof startConfigServer>>
let origin: string
beforeAll(async () => {
  const logger = createLogger({ id: 'c1', role: 'config', level: 'silent' })
  const peers = [{ id: 'c1', address: '127.0.0.1:0' }]
  server = await startConfigServer({ id: 'c1', dataDir: dir, listen: '127.0.0.1:0', peers, logger })
  origin = `http://${server.address}`
})
afterAll(async () => {
  await server.stop()
  rmSync(dir, { recursive: true, force: true })
})

test('the dashboard may load only its own files, and cannot be framed', async () => {
  const page = await fetch(origin)
  const policy = page.headers.get('content-security-policy')!
  expect(policy).toContain("default-src 'none'; script-src 'self'; style-src 'self'")
  expect(policy).toContain("frame-ancestors 'none'")
  const html = await page.text()
  expect(html).not.toMatch(/<script>|<style|style=|https?:/)
  const named = [...html.matchAll(/(?:href|src)="([^"#]+)"/g)].map(([, path]) => path!)
  // A proxy may serve the page below a path of its own.
  expect(named.filter((path) => path.startsWith('/'))).toEqual([])
  const own = [FILES, join(FILES, '../src/browser')]
    .flatMap((each) => readdirSync(each, { recursive: true, encoding: 'utf8' }))
    .map((name) => name.replace(/(?<!\.d)\.ts$/, '.js'))
    .filter((name) => /\.(js|css|svg)$/.test(name))
  for (const path of [...named, ...own.map((name) => `/page/${name}`), '/page/uplot.js']) {
    const file = await fetch(new URL(path, origin))
    expect([path, file.status]).toEqual([path, 200])
    expect(await file.text()).not.toBe('')
  }
})

test('every module that the page imports is served', async () => {
  const urls = new Set([`${origin}/page/main.js`])
  for (const url of urls) {
    const file = await fetch(url)
    expect([url, file.status]).toEqual([url, 200])
    for (const [, path] of (await file.text()).matchAll(/ from "(.+)";$/gm)) urls.add(new URL(path!, url).href)
  }
  expect(urls).toContain(`${origin}/page/uplot.js`)
})

test('no file outside the dashboard is served', async () => {
  for (const path of [
    '/page/',
    '/page/index.html',
    '/page/..%2fpackage.json',
    '/page/nothing.js',
    '/page/a/b.js',
    '/page/base/..%2f..%2findex.js',
    '/page//main.js',
  ])
    expect([path, (await fetch(origin + path)).status]).toEqual([path, 404])
})

test('the stream of the dashboard reports the cluster and its events', async () => {
  const aborted = new AbortController()
  const response = await fetch(`${origin}/page/look`, { signal: aborted.signal })
  let text = ''
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    text += part
    if (/data: .*\n\n/.test(text)) break
  }
  aborted.abort()
  const look = JSON.parse(/data: (.*)\n\n/.exec(text)![1]!)
  expect(look).toMatchObject({ from: { id: 'c1', canBreak: false }, group: 'main' })
  expect(look.servers).toEqual([expect.objectContaining({ id: 'c1', kind: 'config', silence: null })])
  expect(look.events).toContainEqual(expect.objectContaining({ server: 'c1', name: 'started' }))
})
