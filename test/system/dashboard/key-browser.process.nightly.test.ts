// The dashboard's key browser in Chromium, on a secured cluster.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress, freePort } from '../../kit/index.mjs'
import { rounds } from '../../kit/rounds.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { click, edits, save, shows } from './dashboard-kit.ts'

const hex = (text: string): string => Buffer.from(text).toString('hex')
const listed = (page: Page) => page.locator('#key-list li').allInnerTexts()

describe.skipIf(BROWSER === undefined)('the key browser', () => {
  const host = new Host()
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
    await page.goto(`${origin}/#/keys`)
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
      await expect
        .poll(() => listed(page))
        .toEqual(Array.from({ length: 50 }, (_, n) => user(first + n).slice('users/'.length)))
    }
    await page.goBack()
    await expect.poll(() => listed(page)).toContain('uv/')
  })

  test("shows a folder's quota", async () => {
    await db.kv.put('logs/1', 'x'.repeat(1_942))
    await host.coppice(['quota', 'set', 'logs/', '1MiB'])
    const page = await visit()
    await click(page, 'logs/')
    await expect
      .poll(() => page.locator('#key-quota').innerText())
      .toMatch(/^Quota of logs\/: 2(\.0)? KiB of 1(\.0)? MiB used/)
    await click(page, 'All keys')
    await expect.poll(() => page.locator('#key-quota').isVisible()).toBe(false)
  })

  test('follows a value, edits it with compare-and-swap, and brings back a deleted one', async () => {
    const [key, original] = ['settings/api', '{"id":12345678901234567890,"tags":[]}']
    const { version } = await db.kv.put(key, original, { ttl: '3h' })
    const page = await visit()
    await click(page, 'settings/')
    await click(page, 'api')
    await edits(page, original)
    await click(page, 'Indent')
    await edits(page, '{\n  "id": 12345678901234567890,\n  "tags": []\n}')
    await shows(page, 'key-facts', 'in 3 h')
    await page.fill('#key-value', '{ "limit": }')
    await shows(page, 'key-check', 'not JSON')
    expect(await page.isDisabled('#key-save')).toBe(true)
    await save(page, '{ "limit": "a b" }', 'Saved')
    expect(await db.kv.getEntry(key)).toMatchObject({ value: '{ "limit": "a b" }', ttlMs: expect.any(Number) })
    await db.kv.put(key, '2')
    await edits(page, '2')

    await page.fill('#key-value', '3')
    await db.kv.put(key, '4')
    await shows(page, 'key-note', 'This key has been changed')
    await edits(page, '3')
    expect(await page.isDisabled('#key-save')).toBe(true)
    await click(page, 'Discard edit')
    await edits(page, '4')

    await click(page, 'Delete')
    await shows(page, 'key-history', 'deleted or expired')
    await click(page, `View version ${version}`)
    await shows(page, 'key-note', 'an earlier version')
    await edits(page, original)
    await click(page, `Restore version ${version}`)
    await shows(page, 'key-history', 'current')
    expect(await db.kv.get(key)).toBe(original)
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
      .put('odd/large', `${'x'.repeat(49)}\n`.repeat(6_000))
      .commit()
    const page = await visit()
    await click(page, 'odd/')
    await click(page, `${markup}\\n\\u{202e}`)
    await shows(page, 'key-history', markup)
    await edits(page, `</textarea>${markup}`)
    expect(await page.locator('main img').count()).toBe(0)
    await click(page, 'large')
    await shows(page, 'key-note', 'too large')
    expect(await page.isEditable('#key-value')).toBe(false)
    await click(page, '\\xff')
    await edits(page, '00 ff')
    await save(page, '01 fe', 'Saved')
    expect([...(await db.kv.bytes.get(binary))!]).toEqual([1, 254])
    await shows(page, 'key-history', 'Restore')
    await page.selectOption('#key-format', 'text')
    await shows(page, 'key-check', 'as bytes only')
    expect(await page.isEditable('#key-value')).toBe(false)
  })

  test('offers and makes no change with a read-only token', async () => {
    const { version } = await db.kv.put('fixed', 'old')
    const { version: present } = await db.kv.put('fixed', 'new')
    await using lock = await db.lock('nightly', { ttl: '5m' })
    const page = await visit('--scope', 'read')
    await click(page, 'fixed')
    await edits(page, 'new')
    await shows(page, 'key-history', 'View')
    expect(await page.isEditable('#key-value')).toBe(false)
    expect(await page.getByRole('button', { name: /^(Save|Delete|Restore)/ }).count()).toBe(0)
    expect(await page.isVisible('#key-create')).toBe(false)
    await click(page, 'Locks and sessions')
    await shows(page, 'locks', 'nightly')
    expect(await page.getByRole('button').count()).toBe(0)
    for (const [action, key, ifVersion, refusal] of [
      ['put', 'fixed', present, 'put needs the scope write'],
      ['delete', 'fixed', present, 'delete needs the scope write'],
      ['restore', 'fixed', present, 'put needs the scope write'],
      ['revoke', 'nightly', lock.token, 'needs the scope lock'],
    ] as const) {
      const data = { action, key: hex(key), ifVersion, version, value: '' }
      expect(await (await page.request.post(`${origin}/page/keys/change`, { data })).text()).toContain(refusal)
    }
    expect(await lock.kv.condPut('fixed', 'new', 'still held')).toMatchObject({ ok: true })
  })

  test('stops saying that a key was saved when another client has changed it', async () => {
    await db.kv.put('noticed', 'first')
    const page = await visit()
    await page.goto(`${origin}/#/key/noticed`)
    await edits(page, 'first')
    await save(page, 'mine', 'Saved')
    await shows(page, 'key-facts', String((await db.kv.getEntry('noticed'))!.version))
    await db.kv.put('noticed', 'theirs')
    await edits(page, 'theirs')
    expect(await page.innerText('#key-done')).toBe('')
  })

  test('reads, writes and revokes only within the prefix of a token', async () => {
    const { version } = await db.kv.put('private', 'secret')
    await using lock = await db.lock('team/job', { ttl: '5m' })
    await db.kv.put('shared/team-a', 'ours')
    const denials = async () => (await host.coppice(['audit', '-o', 'json'])).out.match(/"denied"/g)?.length
    const page = await visit('--scope', 'read,write,lock', '--prefix', 'team/', '--prefix', 'shared/team-')
    const before = await denials()
    const failed: string[] = []
    page.on('response', (response) => void (response.ok() || failed.push(response.url())))
    await expect.poll(() => listed(page)).toEqual(['shared/team-', 'team/'])
    await page.goto(`${origin}/#/key/shared/team-a`)
    await edits(page, 'ours')
    await expect.poll(() => listed(page)).toEqual(['team-a'])
    await page.goto(`${origin}/#/key/private`)
    await shows(page, 'key-note', 'only names that begin with')
    await click(page, 'team/')
    await shows(page, 'key-list-note', 'No keys here')
    await click(page, 'Create key')
    await page.fill('#key-new-name', 'team/new')
    await save(page, 'made', 'Saved')
    await expect.poll(() => listed(page)).toEqual(['new'])
    await click(page, 'Locks and sessions')
    await click(page, 'Revoke team/job')
    await shows(page, 'lock-done', 'revoked')
    await expect(lock.kv.put('team/late', '')).rejects.toMatchObject({ code: 'FENCED' })
    expect([failed, await denials()]).toEqual([[], before])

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

  test('has caused no warnings or refused connections', async () => {
    const page = await visit()
    const events = async () => {
      const urls = [origin, `https://${db.clerk.configuration!.servers[0]!.address}`]
      const answers = await Promise.all(urls.map(async (url) => (await page.request.get(`${url}/events`)).json()))
      // A busy host causes the other events.
      return answers.flatMap((each) => each.events).filter(({ name }) => /linkRefused|warning|error/.test(name))
    }
    await click(page, 'fixed')
    for (const value of 'abcde') await save(page, value, 'Saved')
    expect(await events()).toEqual([])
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
