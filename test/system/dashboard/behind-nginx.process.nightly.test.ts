// The dashboard in Chromium, on three hosts of `init` and `join` behind nginx with its default headers. With
// SCREENSHOTS=DIR, it saves a picture of every view. The manual shows two of them.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { overHttp1 } from '../../runtime/support/http-kit.ts'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { supervise } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, freePort, pause, until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { findTool } from '../support/tools.ts'
import { click, edits, save, shows } from './dashboard-kit.ts'

const NGINX = findTool('nginx')
const SCREENSHOTS = process.env['SCREENSHOTS']
const KEY = 'config/checkout.json'
const SETTINGS = { currency: 'EUR', retries: 3, providers: ['card', 'invoice'], limits: { items: 50, total: 2500 } }
const SHOWN = `${JSON.stringify(SETTINGS, null, 4)}\n`
const STORED = SHOWN.replaceAll('\n', '\r\n')

/** Runs in the page, and records the space between the time labels that each chart draws. */
const RECORD_LABEL_GAPS = `{
  const { fillText } = CanvasRenderingContext2D.prototype
  window.labelGaps = []
  CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
    if (/\\d:\\d/.test(text)) {
      if (x > this.previousX) labelGaps.push(x - this.previousX - this.measureText(text).width)
      this.previousX = x
    } else this.previousX = undefined
    fillText.call(this, text, x, y)
  }
}`

describe.skipIf(BROWSER === undefined || NGINX === undefined)('the dashboard behind nginx', () => {
  const hosts = [new Host(), new Host(), new Host()] as const
  const dir = mkdtempSync(join(tmpdir(), 'coppice-nginx-'))
  const [errors, questions]: [Error[], string[]] = [[], []]
  let stopNginx: (() => Promise<unknown>) | undefined
  let browser: BrowserContext | undefined
  let page: Page
  let db: Db
  let [base, token] = ['', '']

  function startNginx(): void {
    const child = spawn(NGINX!, ['-p', '.', '-e', 'stderr', '-c', 'nginx.conf'], { cwd: dir, stdio: 'ignore' })
    const ended = supervise(child)
    stopNginx = () => (child.kill('SIGKILL'), ended)
  }

  beforeAll(async () => {
    const [port, at] = [await freePort(), await freeAddress()]
    const printed = JSON.parse(await hosts[0].start(['init', '--listen', `127.0.78.1:${port}`, '-o', 'json']))
    for (const i of [1, 2])
      await hosts[i]!.start(['join', '--listen', `127.0.78.${i + 1}:${port}`], { stdin: printed.join })
    token = printed.appToken
    db = await connect(printed.url, { token, timeout: '60s' })
    const { key, chain, roots: ca } = await (await TestCa.create()).issue('proxy', { ip: '127.0.0.1' })
    writeFileSync(join(dir, 'proxy.pem'), `${chain}\n${key}`)
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path .;`).join(' ')
    // Older versions of nginx, such as 1.22, offer TLS 1.3 to a server only on request.
    writeFileSync(
      join(dir, 'nginx.conf'),
      `daemon off; master_process off; pid nginx.pid; events {}
      http { access_log off; ${paths} server {
        listen ${at} ssl; ssl_certificate proxy.pem; ssl_certificate_key proxy.pem;
        location /coppice/ { proxy_pass https://127.0.78.2:${port}/; proxy_ssl_protocols TLSv1.3; }
      } }`,
    )
    startNginx()
    await until('nginx', async () => (await overHttp1(at, { path: '/coppice/readyz' }, { ca })).status === 200)
    base = `https://${at}/coppice/`
    browser = await startBrowser()
    page = await browser.browser()!.newPage({ ignoreHTTPSErrors: true })
    page.setDefaultTimeout(60_000)
    page.on('pageerror', (error) => errors.push(error))
    page.on('dialog', (dialog) => (questions.push(dialog.message()), void dialog.accept()))
    await page.addInitScript(RECORD_LABEL_GAPS)
  })
  afterAll(async () => {
    await browser?.close()
    await db?.close()
    await stopNginx?.()
    await Promise.all(hosts.map((host) => host.remove()))
    rmSync(dir, { recursive: true, force: true })
    expect(errors).toEqual([])
  })

  test('asks again after a wrong token, and then opens the link to a key', async () => {
    await db.kv.put(KEY, STORED)
    // Each `authRequired` is one appearance of the browser's password dialog.
    const typed = [token.slice(0, -1), token]
    const devtools = await page.context().newCDPSession(page)
    // A request that the page has abandoned cannot be continued.
    devtools.on(
      'Fetch.requestPaused',
      ({ requestId }) => void Promise.allSettled([devtools.send('Fetch.continueRequest', { requestId })]),
    )
    devtools.on('Fetch.authRequired', ({ requestId }) => {
      const password = typed.shift()
      const authChallengeResponse =
        password === undefined
          ? ({ response: 'CancelAuth' } as const)
          : ({ response: 'ProvideCredentials', username: '', password } as const)
      void devtools.send('Fetch.continueWithAuth', { requestId, authChallengeResponse })
    })
    await devtools.send('Fetch.enable', { handleAuthRequests: true })
    expect((await page.goto(`${base}#/key/${KEY}`))!.status()).toBe(200)
    expect(typed).toEqual([])
    await edits(page, SHOWN)
  })

  test('keeps an edit through Back and a restart of the proxy, saves only the change, and restores the old value', async () => {
    const { version } = (await db.kv.getEntry(KEY))!
    await page.fill('#key-value', SHOWN.replace('EUR', 'CHF'))
    await click(page, 'Events')
    await page.getByRole('heading', { name: 'Epochs' }).waitFor()
    await page.goBack()
    await stopNginx!()
    await shows(page, 'source', 'does not answer')
    startNginx()
    await shows(page, 'source', 'live from')
    await click(page, 'Save')
    await shows(page, 'key-done', 'Saved')
    expect(await db.kv.get(KEY)).toBe(STORED.replace('EUR', 'CHF'))
    await shows(page, 'key-history', 'CHF')
    await click(page, `Restore version ${version}`)
    await edits(page, SHOWN)
    expect(await db.kv.get(KEY)).toBe(STORED)
    expect(questions.at(-1)).not.toContain('permanent')
  })

  test('creates a key, but never over another one', async () => {
    await click(page, 'Create key')
    await page.fill('#key-new-name', KEY)
    await save(page, 'on', 'already exists')
    await page.fill('#key-new-name', 'config/dark mode?')
    await click(page, 'Save')
    await page.waitForURL(`${base}#/key/config/dark%20mode%3F`)
    await shows(page, 'key-done', 'Saved')
    expect(await db.kv.get('config/dark mode?')).toBe('on')
  })

  test('has caused no warning, refusal or change of the data format', async () => {
    await click(page, 'Events')
    await shows(page, 'events', 'is the primary')
    expect(await page.innerText('#events')).not.toMatch(/warns|refused a connection|cannot switch|vkv\/6/)
  })

  test('shows the session of a key, and says that restoring the expired key makes it permanent', async () => {
    const session = await db.session({ name: 'web-1', ttl: '5m' })
    const { version } = await db.kv.put('services/web-1', 'up', { session })
    await page.goto(`${base}#/key/services/web-1`)
    await shows(page, 'key-facts', `${session.id} (web-1), TTL 5 min`)
    await session.close()
    await shows(page, 'key-history', 'deleted or expired')
    await click(page, `Restore version ${version}`)
    await shows(page, 'key-facts', 'never')
    expect(questions.at(-1)).toContain('becomes permanent')
  })

  test('shows a semaphore as one row, and passes a revoked permit to a waiter', async () => {
    const semaphore = db.semaphore('exports', { limit: 3 })
    const acquire = (owner: string, weight = 1) => semaphore.acquire({ owner, weight, ttl: '5m', wait: '2m' })
    await acquire('worker-1', 2)
    const revoked = await acquire('worker-2')
    const waiting = acquire('worker-3')
    await click(page, 'Locks and sessions')
    await expect
      .poll(() => page.locator('#locks tbody tr').allInnerTexts())
      .toEqual([
        expect.stringMatching(/^exports\s+semaphore, 3 of 3 in use\s+worker-1 .*weight 2.*worker-2 .*\s1: \S+$/s),
      ])
    await click(page, `Revoke permit ${revoked.token} of exports`)
    await waiting
    await shows(page, 'locks', 'worker-3')
    // The first semaphore has switched the data format, which all members support.
    expect(await page.textContent('#events')).not.toContain('cannot switch')
  })

  test('every view fits a wide and a narrow window, and the time labels stay apart', async () => {
    await db.lock('jobs/invoices', { owner: 'worker-4', ttl: '5m' })
    await db.kv.put('services/web-2', 'up', { session: await db.session({ name: 'web-2', ttl: '5m' }) })
    // Gives the charts something to show.
    let isLoading = true
    const load = (async () => {
      while (isLoading) await Promise.all([db.kv.increment('visits'), db.kv.get(KEY), db.kv.get('visits'), pause(40)])
    })()
    onTestFinished(() => ((isLoading = false), load))
    if (SCREENSHOTS !== undefined) await pause(30_000)
    for (const [size, width, colorScheme] of [
      ['wide', 1_280, 'light'],
      ['narrow', 375, 'dark'],
    ] as const) {
      await page.setViewportSize({ width, height: 800 })
      await page.emulateMedia({ colorScheme })
      for (const [view, id, text] of [
        ['keys', 'key-list', 'visits'],
        [`key/${KEY}`, 'key-history', 'CHF'],
        ['new-key/config/', 'key-name', 'New key'],
        ['locks', 'sessions', 'web-2'],
        ['events', 'events', 'is the primary'],
        ['cluster', 'charts', 'max'],
      ] as const) {
        await page.goto(`${base}#/${view}`)
        await shows(page, id, text)
        if (view === 'cluster') {
          await page.evaluate('labelGaps = []')
          await expect.poll(() => page.evaluate('labelGaps.length')).toBeGreaterThan(3)
          expect(await page.evaluate('Math.min(...labelGaps)')).toBeGreaterThan(10)
        }
        if (SCREENSHOTS !== undefined)
          await page.screenshot({ path: join(SCREENSHOTS, `${view.split('/')[0]}-${size}.png`), fullPage: true })
        expect(await page.evaluate('document.documentElement.scrollWidth'), view).toBe(width)
      }
    }
  })
})
