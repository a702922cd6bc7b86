// Editing keys in Chromium while other things happen, on a secured cluster and with a token for one prefix.
import { hostname } from 'node:os'
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { click, edits, save, shows } from './dashboard-kit.ts'

/** The id of the focused element, or else its text. */
const focused = (page: Page) => page.evaluate('document.activeElement.id || document.activeElement.textContent')
const hasFocus = (page: Page, name: string) => expect.poll(() => focused(page)).toBe(name)

describe.skipIf(BROWSER === undefined)('the key browser with a token for one prefix', () => {
  const host = new Host()
  let browser: BrowserContext | undefined
  let db: Db
  let [origin, password] = ['', '']

  beforeAll(async () => {
    const listen = await freeAddress()
    origin = `https://${listen}`
    const printed = JSON.parse(await host.start(['init', '--listen', listen, '--size', '1', '-o', 'json']))
    db = await connect(printed.url, { token: printed.appToken, timeout: '60s' })
    password = (await host.coppice(['token', 'create', '--scope', 'read,write,lock', '--prefix', 'team/'])).out.trim()
    browser = await startBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await db?.close()
    await host.remove()
  })

  async function visit(path: string): Promise<Page> {
    const httpCredentials = { username: 'viewer', password }
    const page = await browser!.browser()!.newPage({ httpCredentials, ignoreHTTPSErrors: true })
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error)).on('dialog', (dialog) => void dialog.accept())
    onTestFinished(async () => {
      await page.close()
      expect(errors).toEqual([])
    })
    page.setDefaultTimeout(60_000)
    await page.goto(`${origin}/#/${path}`)
    return page
  }

  test('names the key of an outcome that arrives after another key was opened', async () => {
    await db.kv.txn().put('team/late/a', 'first').put('team/late/b', 'second').commit()
    const page = await visit('key/team/late/a')
    await edits(page, 'first')
    const request = new Promise<() => Promise<void>>(
      (resolve) => void page.route(/keys\/change/, (route) => resolve(() => route.continue())),
    )
    await click(page, 'Delete')
    const answer = await request
    await click(page, 'b')
    await edits(page, 'second')
    await page.fill('#key-value', 'my edit')
    await answer()
    await shows(page, 'key-done', 'team/late/a: Deleted.')
    await edits(page, 'my edit')
  })

  test('shows both values of a collision, and saves the one that the viewer chooses', async () => {
    const key = 'team/shared'
    await db.kv.put(key, 'old')
    const page = await visit(`key/${key}`)
    await edits(page, 'old')
    for (const [choice, kept] of [
      ['Keep the current value', 'theirs 1'],
      ['Replace it with my value', 'mine'],
    ] as const) {
      await page.fill('#key-value', 'mine')
      const theirs = kept === 'mine' ? 'theirs 2' : kept
      await db.kv.put(key, theirs)
      await shows(page, 'key-theirs', theirs)
      await edits(page, 'mine')
      await click(page, choice)
      await expect.poll(() => page.isEditable('#key-value')).toBe(true)
      await edits(page, kept)
      await expect.poll(() => db.kv.get(key)).toBe(kept)
      await expect.poll(() => page.isVisible('#key-collision')).toBe(false)
    }
  })

  test('keeps a saved value and its notice when a member answers with the version before it', async () => {
    const { version } = await db.kv.put('team/lagging', 'old')
    const page = await visit('key/team/lagging')
    await edits(page, 'old')
    await page.route(/keys\/change/, async (change) => {
      const response = await change.fetch()
      await page.route(/query=head/, (head) => head.fulfill({ json: { version, session: null } }), { times: 1 })
      await change.fulfill({ response })
    })
    await save(page, 'new', 'Saved')
    await shows(page, 'key-history', 'Restore')
    expect(await page.innerText('#key-done')).toContain('Saved')
  })

  test('calls an expiry an expiry, and creates the key again', async () => {
    const session = await db.session()
    await db.kv.put('team/brief', 'old', { session })
    const page = await visit('key/team/brief')
    await edits(page, 'old')
    await page.fill('#key-value', 'mine')
    // The page must not learn of the expiry before the save does.
    await page.route(/query=head/, (route) => route.abort())
    await session.close()
    await expect.poll(() => db.kv.has('team/brief')).toBe(false)
    await save(page, 'mine', 'team/brief: Nothing was changed, because the key has expired or was deleted.')
    await page.unroute(/query=head/)
    await click(page, 'Create it with my value')
    await shows(page, 'key-done', 'Saved')
    expect(await db.kv.get('team/brief')).toBe('mine')
  })

  test('offers both values if a new key exists already', async () => {
    await db.kv.put('team/taken', 'theirs')
    const page = await visit('new-key/team/')
    await page.fill('#key-new-name', 'team/taken')
    await save(page, 'mine', 'already exists')
    await click(page, 'Compare with the existing value')
    await shows(page, 'key-theirs', 'theirs')
    await shows(page, 'key-note', 'already exists')
    await click(page, 'Replace it with my value')
    await expect.poll(() => db.kv.get('team/taken')).toBe('mine')
  })

  test('says that a quota is full, and puts the next new key into the folder that is open', async () => {
    await db.kv.txn().put('team/logs/1', 'x'.repeat(2_000)).put('team/two\nlines/1', '').commit()
    await host.coppice(['quota', 'set', 'team/logs/', '1KiB'])
    onTestFinished(async () => void (await host.coppice(['quota', 'rm', 'team/logs/'])))
    const page = await visit('keys/team/')
    await shows(page, 'key-quota', 'Quota of team/logs/ is full')
    expect(await page.locator('#key-list .full').allInnerTexts()).toEqual(['logs/'])
    await shows(page, 'health', 'Needs attention')
    await page.click('#key-list .full a')
    await click(page, 'Create key')
    await page.fill('#key-new-name', 'team/logs/refused')
    await save(page, 'value', 'team/logs/refused: ')
    await shows(page, 'key-done', 'quota')
    await page.click('#key-path a:nth-child(2)')
    await click(page, 'two\\nlines/')
    await click(page, 'Create key')
    await expect.poll(() => page.inputValue('#key-new-name')).toBe('team/two\\nlines/')
    await edits(page, '')
    await page.locator('#key-new-name').press('End')
    await page.keyboard.type('new')
    await save(page, 'made', 'Saved')
    expect(await db.kv.get('team/two\nlines/new')).toBe('made')
  })

  test('keeps the place of the keyboard', async () => {
    await db.kv.txn().put('team/kbd/a', 'old').put('team/kbd/b', '').commit()
    const page = await visit('keys/team/')
    await page.getByRole('link', { name: 'kbd/' }).press('Enter')
    await hasFocus(page, 'a')
    await page.keyboard.press('Enter')
    await edits(page, 'old')
    await page.fill('#key-value', 'new')
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    await shows(page, 'key-done', 'Saved')
    await shows(page, 'key-history', 'Restore')
    await hasFocus(page, 'key-save')
    await page.getByRole('button', { name: /^Restore/ }).press('Enter')
    await edits(page, 'old')
    await page.press('#key-delete', 'Enter')
    await shows(page, 'key-note', 'does not exist')
    expect(await page.locator('#key-panel :focus').count()).toBe(1)
    await page.press('#key-create', 'Enter')
    await hasFocus(page, 'key-new-name')
    await page.keyboard.press('End')
    await page.keyboard.type('typed\n')
    await shows(page, 'key-done', 'team/kbd/typed: Saved')
    await hasFocus(page, 'key-value')
    expect(await db.kv.get('team/kbd/typed')).toBe('')
  })

  test('stops listing and showing versions that were purged', async () => {
    const { version } = await db.kv.put('team/purged', 'a secret')
    await db.kv.put('team/purged', 'harmless')
    const page = await visit('key/team/purged')
    await click(page, `View version ${version}`)
    await edits(page, 'a secret')
    expect(await host.coppice(['kv', 'purge-history', '--yes'])).toMatchObject({ code: 0 })
    await edits(page, 'harmless')
    await expect.poll(() => page.innerText('#key-panel')).not.toContain('a secret')
  })

  test('shows the counts and the dead jobs of the queues that the token covers', async () => {
    const [failing, waiting] = [db.queue('team/mail', { attempts: 1 }), db.queue('team/later')]
    await db.queue('private').enqueue('hidden')
    await waiting.enqueue('now')
    for (const data of ['a', 'b']) await waiting.enqueue(data, { delay: '1h' })
    await failing.enqueue('data', { id: 'welcome' })
    const worker = failing.work(() => Promise.reject(new Error('<b>no such mailbox</b>')))
    await failing.idle()
    await worker.close()
    const page = await visit('queues')
    await expect
      .poll(() => page.innerText('#queues tbody'))
      .toMatch(
        /^team\/later\s+No worker\s+0\s+1\s+\S+ m?s\s+2\s+0\s+0\s+team\/mail\s+No worker\s+0\s+0\s+0\s+0\s+1\s*$/,
      )
    await click(page, 'team/mail')
    await expect.poll(() => page.innerText('#jobs')).toMatch(/welcome\s+dead for .*<b>no such mailbox<\/b>/s)
    for (const [path, id] of [
      ['jobs/dead/private', 'queue-problem'],
      ['job/private%00any', 'job-problem'],
    ] as const) {
      await page.goto(`${origin}/#/${path}`)
      await shows(page, id, 'private')
      expect(await page.innerText('#queues-view')).not.toMatch(/welcome|Pause|Cancel/)
    }
    const change = async (data: object) => (await page.request.post(`${origin}/page/queues/change`, { data })).status()
    expect(await change({ queue: 'private', action: 'pause' })).toBe(403)
    expect(await change({ queue: 'private', action: 'cancel', state: 'ready', olderThanMs: 0 })).toBe(403)
    expect(await db.queue('private').counts()).toMatchObject({ ready: 1 })
  })

  test('says that a group may be unknown, because no member verifies the token for it', async () => {
    const page = await visit('keys')
    await page.goto(`${origin}/?group=odrers`)
    expect(await page.innerText('body')).toContain('the group odrers is unknown')
  })

  test('shows who waits for a lock, as the command does', async () => {
    await using _held = await db.lock('team/nightly', { ttl: '5m' })
    const done = new AbortController()
    const waiting = [1, 2].map(() => db.lock('team/nightly', { signal: done.signal, wait: '5m' }))
    const page = await visit('locks')
    const names = `${hostname()}/${process.pid}, ${hostname()}/${process.pid}`
    await shows(page, 'locks', `2: ${names}`)
    expect((await host.coppice(['locks'])).out).toContain(`(waiting: ${names})`)
    done.abort()
    await Promise.allSettled(waiting)
  })
})
