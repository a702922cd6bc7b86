// Working copies in a real browser: they outlive the page, and one tab has them. Skipped where no
// Chromium is installed.
import { readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { within } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { ForeignProject } from '../support/foreign-project.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

const project = new ForeignProject()

/** Loads itself again once. */
const PAGE = `<!doctype html><script type="importmap">
{ "imports": { "coppice/mergeable": "/coppice/dist/packages/mergeable/dist/browser.js" } }
</script><script type="module">
import { openWorkspace, set } from 'coppice/mergeable'
const tell = (seen) => fetch('/seen', { method: 'POST', body: JSON.stringify(seen) })
try {
  const offline = () => Promise.reject(new Error('no network'))
  const workspace = await openWorkspace(offline, { dir: 'lists' })
  const list = await workspace.open('list', set())
  const before = list.view
  list.edit((l) => l.add('load ' + (before.length + 1)))
  await list.saved()
  const second = await openWorkspace(offline, { dir: 'lists' }).catch((error) => error.code)
  const sync = await list.sync().catch((error) => error.message)
  await tell({ before, second, sync })
  if (before.length === 0) location.reload()
} catch (error) {
  await tell({ error: String(error) })
}
</script>`

const seen: unknown[] = []
let onSeen: () => void
const seenTwice = new Promise<void>((resolve) => (onSeen = () => seen.length === 2 && resolve()))
let server: Server
beforeAll(async () => {
  await unpackTodaysPackage(project.dir)
  server = createServer((request, response) => {
    if (request.method === 'POST') {
      let body = ''
      request.on('data', (data) => (body += data))
      request.on('end', () => {
        seen.push(JSON.parse(body))
        response.end()
        onSeen()
      })
    } else if (request.url === '/') response.setHeader('content-type', 'text/html').end(PAGE)
    else if (/^\/coppice\/[\w./-]+\.m?js$/.test(request.url!))
      response
        .setHeader('content-type', 'text/javascript')
        .end(readFileSync(join(project.dir, 'node_modules', request.url!)))
    else response.writeHead(404).end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
}, INSTALL_MS)
afterAll(() => {
  server.close()
  project.remove()
})

test.skipIf(BROWSER === undefined)(
  'working copies in a browser outlive the page, and only one tab opens them',
  async () => {
    const { port } = server.address() as AddressInfo
    const browser = await startBrowser()
    try {
      await (await browser.newPage()).goto(`http://127.0.0.1:${port}/`)
      await within('what the page has seen', seenTwice)
    } finally {
      await browser.close()
    }
    expect(seen).toEqual([
      { before: [], second: 'IN_USE', sync: 'no network' },
      { before: ['load 1'], second: 'IN_USE', sync: 'no network' },
    ])
  },
)
