// The dashboard's key browser in Chromium, on a secured cluster. With SCREENSHOTS=DIR, it saves pictures of the page.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freeAddress, freePort } from '../../kit/index.mjs'
import { rounds } from '../../kit/rounds.mjs'
import { BROWSER, startBrowser } from '../../process/support/browser.js'
import { Host } from '../../process/support/host.js'

const hex = (text: string): string => Buffer.from(text).toString('hex')
const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const shows = (page: Page, id: string, text: string) => expect.poll(() => page.innerText(`#${id}`)).toContain(text)
const edits = (page: Page, text: string) => expect.poll(() => page.inputValue('#key-value')).toBe(text)
const listed = (page: Page) => page.locator('#key-list li').allInnerTexts()

async function openKey(page: Page, key: string): Promise<void> {
  await page.fill('#key-prefix', key)
  await click(page, 'Open as key')
}

async function save(page: Page, text: string, outcome: string): Promise<void> {
  await page.fill('#key-value', text)
  await click(page, 'Save')
  await shows(page, 'key-done', outcome)
}

async function screenshot(page: Page, name: string, part = '#keys'): Promise<void> {
  const dir = process.env['SCREENSHOTS']
  if (dir !== undefined) await page.locator(part).screenshot({ path: join(dir, `${name}.png`) })
}

describe.skipIf(BROWSER === undefined)('the key browser', () => {
  const host = new Host([])
  let browser: BrowserContext | undefined
  let db: Db
  let [origin, appToken] = ['', '']

  beforeAll(async () => {
    const listen = await freeAddress()
    origin = `https://${listen}`
    const printed = JSON.parse(await host.start(['init', '--listen', listen, '-o', 'json']))
    appToken = printed.appToken
    db = await connect(printed.url, { token: appToken, timeout: '60s' })
    browser = await startBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await db?.close()
    await host.remove()
  })

  /** Opens the dashboard with a new token, or by default with the application's. */
  async function visit(...flags: string[]): Promise<Page> {
    const password = flags.length === 0 ? appToken : (await host.coppice(['token', 'create', ...flags])).out.trim()
    const httpCredentials = { username: 'viewer', password }
    const page = await browser!.browser()!.newPage({ httpCredentials, ignoreHTTPSErrors: true })
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error)).on('dialog', (dialog) => void dialog.accept())
    onTestFinished(async () => {
      await page.close()
      expect(errors).toEqual([])
    })
    page.setDefaultTimeout(60_000)
    await page.goto(origin)
    return page
  }

  test('lists folders, and the keys of a large one in pages', async () => {
    const user = (n: number) => `users/${String(n).padStart(7, '0')}`
    for (let i = 0; i < rounds(2, 1_000); i++)
      await db.kv.putMany(Array.from({ length: 1_000 }, (_, n) => ({ key: user(i * 1_000 + n), value: '' })))
    await db.kv.txn().put('users', '').put('users0', '').put('uv/w/x', '').commit()
    const page = await visit()
    await page.fill('#key-prefix', 'u')
    await expect.poll(() => listed(page)).toEqual(['users', 'users/', 'users0', 'uv/'])
    for (const [name, first] of [
      ['users/', 0],
      ['Next', 50],
      ['Previous', 0],
    ] as const) {
      await click(page, name)
      await expect.poll(() => listed(page)).toEqual(Array.from({ length: 50 }, (_, n) => user(first + n)))
    }
    await click(page, 'Up')
    await expect.poll(() => listed(page)).toContain('uv/')
  })

  test('follows a value, edits it with compare-and-swap, and brings back a deleted one', async () => {
    const [key, original] = ['settings/api', '{"id":12345678901234567890,"tags":[]}']
    const { version } = await db.kv.put(key, original, { ttl: '3h' })
    const page = await visit()
    await click(page, 'settings/')
    await click(page, key)
    await edits(page, '{\n  "id": 12345678901234567890,\n  "tags": []\n}')
    await shows(page, 'key-facts', 'expires in 3 h')
    await save(page, '{ "limit": }', 'JSON')
    await save(page, '{ "limit": "a b" }', 'Saved')
    expect(await db.kv.getEntry(key)).toMatchObject({ value: '{"limit":"a b"}', ttlMs: expect.any(Number) })
    await db.kv.put(key, '2')
    await edits(page, '2')

    await page.fill('#key-value', '3')
    await db.kv.put(key, '4')
    await shows(page, 'key-facts', 'Another client has changed')
    await edits(page, '3')
    await save(page, '5', 'Nothing was changed')
    await click(page, 'Show current value')
    await edits(page, '4')

    await click(page, 'Delete')
    await shows(page, 'key-history', 'deleted or expired')
    await click(page, `View version ${version}`)
    await shows(page, 'key-facts', `Earlier version ${version}`)
    await click(page, `Restore version ${version}`)
    await shows(page, 'key-history', 'current')
    expect(await db.kv.get(key)).toBe(original)
    await screenshot(page, 'dashboard', 'body')
    const audit = (await host.coppice(['audit', '-o', 'json'])).out
    expect(audit).toMatch(/"key.change".*"restore"/)
    expect(audit).not.toMatch(/a b|settings\/api/)
  })

  test('shows markup and bytes as text, and edits no value that it would damage', async () => {
    const markup = '<img src=x onerror=alert(1)>'
    const binary = Buffer.from('odd/\xff', 'latin1')
    await db.kv
      .txn()
      .put(`odd/${markup}\n\u202e`, `</textarea>${markup}`)
      .put(binary, Uint8Array.of(0, 255))
      .put('odd/crlf', 'a\r\nb')
      .put('odd/large', `${'x'.repeat(49)}\n`.repeat(6_000))
      .commit()
    const page = await visit()
    await click(page, 'odd/')
    await click(page, `odd/${markup}\\n\\u{202e}`)
    await shows(page, 'key-history', markup)
    await edits(page, `</textarea>${markup}`)
    expect(await page.locator('img').count()).toBe(0)
    for (const [key, why] of [
      ['odd/crlf', 'as bytes only'],
      ['odd/large', 'too large'],
    ] as const) {
      await click(page, key)
      await shows(page, 'key-facts', why)
      expect(await page.isEditable('#key-value')).toBe(false)
    }
    await click(page, 'odd/\\xff')
    await edits(page, '00 ff')
    await save(page, '01 fe', 'Saved')
    expect([...(await db.kv.bytes.get(binary))!]).toEqual([1, 254])
    await shows(page, 'key-history', 'Restore')
    await page.setViewportSize({ width: 390, height: 800 })
    await page.emulateMedia({ colorScheme: 'dark' })
    await screenshot(page, 'phone')
  })

  test('offers and makes no change with a read-only token', async () => {
    const { version } = await db.kv.put('fixed', 'old')
    const { version: present } = await db.kv.put('fixed', 'new')
    await using lock = await db.lock('nightly', { ttl: '5m' })
    const page = await visit('--scope', 'read')
    await click(page, 'fixed')
    await edits(page, 'new')
    await shows(page, 'key-history', 'View')
    await shows(page, 'locks', 'nightly')
    expect(await page.isEditable('#key-value')).toBe(false)
    expect(await page.getByRole('button', { name: /^(Save|Delete|Restore|Revoke)/ }).count()).toBe(0)
    for (const [action, key, ifVersion, refusal] of [
      ['put', 'fixed', present, 'put needs the scope write'],
      ['delete', 'fixed', present, 'delete needs the scope write'],
      ['restore', 'fixed', present, 'put needs the scope write'],
      ['revoke', 'nightly', lock.token, 'needs the scope lock'],
    ] as const) {
      const data = { action, key: hex(key), ifVersion, version, value: '' }
      expect(await (await page.request.post(`${origin}/page/keys/change`, { data })).text()).toContain(refusal)
    }
    await screenshot(page, 'read-only', 'body')
    expect(await lock.kv.condPut('fixed', 'new', 'still held')).toMatchObject({ ok: true })
  })

  test('reads, writes and revokes only within the prefix of a token', async () => {
    const { version } = await db.kv.put('private', 'secret')
    await using lock = await db.lock('team/job', { ttl: '5m' })
    const page = await visit('--scope', 'read,write,lock', '--prefix', 'team/')
    await shows(page, 'key-page', 'No keys here')
    expect(await page.inputValue('#key-prefix')).toBe('team/')
    await click(page, 'Up')
    await shows(page, 'key-list-problem', 'only names that begin with "team/"')
    await screenshot(page, 'prefix')
    await openKey(page, 'team/new')
    await save(page, 'made', 'Saved')
    await expect.poll(() => listed(page)).toEqual(['team/new'])
    await page.fill('#prefix', 'team/')
    await click(page, 'Revoke team/job')
    await shows(page, 'lock-done', 'revoked')
    await expect(lock.kv.put('team/late', '')).rejects.toMatchObject({ code: 'FENCED' })

    const key = hex('private')
    for (const query of ['list', 'head', 'value', 'history'])
      expect(
        (await page.request.get(`${origin}/page/keys`, { params: { query, key, start: '', limit: 1 } })).status(),
      ).toBe(403)
    for (const action of ['put', 'restore', 'delete', 'revoke']) {
      const data = { action, key, ifVersion: version, version, value: '' }
      expect((await page.request.post(`${origin}/page/keys/change`, { data })).status()).toBe(403)
    }
    expect(await db.kv.getEntry('private')).toMatchObject({ version })
  })

  test('writes for no other site, and rejects malformed changes', async () => {
    const page = await visit()
    const sitePort = await freePort()
    const site = createServer((_request, response) => response.end('another site')).listen(sitePort, '127.0.0.1')
    onTestFinished(() => void site.close())
    await once(site, 'listening')
    await page.goto(`http://127.0.0.1:${sitePort}`)
    const data = { action: 'put', key: hex('foreign'), ifVersion: 0, value: '' }
    const own = `${origin}/page/keys/change`
    for (const url of [own, `https://${db.clerk.configuration!.servers[0]!.address}/keys/change`]) {
      for (const mode of ['cors', 'no-cors'] as const) {
        const init = {
          method: 'POST',
          mode,
          credentials: 'include',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify(data),
        } as const
        await page.evaluate(([to, how]) => Promise.allSettled([fetch(to, how)]), [url, init] as const)
      }
      expect((await page.request.post(url, { data, headers: { origin: new URL(page.url()).origin } })).status()).toBe(
        403,
      )
      expect((await page.request.post(url, { data, headers: { 'content-type': 'text/plain' } })).status()).toBe(403)
    }
    for (const wrong of [{ key: 'xy' }, { key: '' }, { ifVersion: null }, { action: 'drop' }, { value: 1 }])
      expect((await page.request.post(own, { data: { ...data, ...wrong } })).status()).toBe(400)
    expect(await db.kv.has('foreign')).toBe(false)
    expect((await page.request.post(own, { data })).status()).toBe(200)
  })
})
