// Queues, jobs and long lists in Chromium, behind a reverse proxy that serves the dashboard below a path.
import { join } from 'node:path'
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { allPages, click, shows, startProxy } from './dashboard-kit.ts'

const SCREENSHOTS = process.env['SCREENSHOTS']
const PHONE = { width: 375, height: 667 }
const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => prefix + String(i).padStart(3, '0'))
const matches = (page: Page, id: string, pattern: RegExp) =>
  expect.poll(() => page.innerText(`#${id}`)).toMatch(pattern)

describe.skipIf(BROWSER === undefined)('the lists of the dashboard behind a proxy', () => {
  const dev = Host.dev()
  let proxy: Awaited<ReturnType<typeof startProxy>> | undefined
  let browser: BrowserContext | undefined
  let db: Db

  beforeAll(async () => {
    await dev.start(['--config-servers', '1', '--replicas', '1', '--spares', '0'])
    db = await connect(dev.url, { timeout: '60s' })
    proxy = await startProxy(dev.clusterJson.configServers[0]!.address)
    browser = await startBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    proxy?.close()
    await db?.close()
    await dev.remove()
    expect(proxy?.outside).toEqual([])
  })

  async function visit(path: string, viewport = { width: 1_280, height: 800 }): Promise<Page> {
    const page = await browser!.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error)).on('dialog', (dialog) => void dialog.accept())
    onTestFinished(async () => {
      await page.close()
      expect(errors).toEqual([])
    })
    await page.setViewportSize(viewport)
    await page.goto(`${proxy!.url}#/${path}`)
    return page
  }

  async function fits(page: Page, name: string): Promise<void> {
    const { width } = page.viewportSize()!
    if (SCREENSHOTS !== undefined) await page.screenshot({ path: join(SCREENSHOTS, `${name}-${width}.png`) })
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width)
  }

  /** Returns a queue with a dead job for each id. */
  async function withDeadJobs(name: string, ids: readonly string[], message = 'no such mailbox') {
    const queue = db.queue(name, { attempts: 1 })
    await Promise.all(ids.map((id) => queue.enqueue({ to: id }, { id })))
    const worker = queue.work(() => Promise.reject(new Error(message)), { concurrency: 50, onError: () => undefined })
    await queue.idle()
    await worker.close()
    return queue
  }

  test('opens, retries and cancels a job, whatever its name', async () => {
    const [name, id] = ['one/a b?#%', '<b>/ü?']
    const queue = await withDeadJobs(name, [id, 'other', 'replaced'])
    const page = await visit('queues/one/')
    await click(page, name)
    await click(page, id)
    await shows(page, 'job-data', `"to": "${id}"`)
    await shows(page, 'job-error', 'no such mailbox')
    await page.reload()
    await click(page, `Retry ${id}`)
    await shows(page, 'job-facts', 'ready for')
    await click(page, `Cancel ${id}`)
    await shows(page, 'job-note', 'does not exist')
    await click(page, name)
    await click(page, 'Cancel other')
    await shows(page, 'queue-done', 'other: Cancelled.')
    await page.route(/queues\/change/, (route) => queue.enqueue('new', { id: 'replaced' }).then(() => route.continue()))
    await click(page, 'Cancel replaced')
    await shows(page, 'queue-done', 'Nothing was changed, because the job is no longer dead')
    expect(await queue.jobs().toArray()).toMatchObject([{ id: 'replaced', data: 'new' }])
  })

  test('pauses a queue, and resumes it with its limit', async () => {
    const queue = db.queue('paused')
    await queue.limit({ running: 3, rate: { max: 50, per: '1s' } })
    const page = await visit('queue/paused')
    await click(page, 'Pause paused')
    await shows(page, 'queue-status', 'Paused')
    await using _worker = queue.work(() => undefined)
    await queue.enqueue('held')
    await matches(page, 'queue-content', /Workers\s+1\s.*1 ready/s)
    await click(page, 'Resume paused')
    await queue.idle()
    await shows(page, 'queue-status', 'Idle')
    await shows(page, 'queue-facts', '3 at a time, 50 per 1.0 s')
  })

  test('says why each queue is backed up', async () => {
    const released = Promise.withResolvers<void>()
    const [hung, failing] = [db.queue('why/hung'), db.queue('why/failing', { backoff: '1h' })]
    await db.queue('why/alone').enqueue('waits')
    for (const id of ['stuck', 'behind']) await hung.enqueue(id, { id })
    await failing.enqueue('', { id: 'failed' })
    await failing.enqueue('', { id: 'later', delay: '2h' })
    await using _hanging = hung.work(() => released.promise, { concurrency: 1 })
    await using _failing = failing.work(() => Promise.reject(new Error('out of paper')), { onError: () => undefined })
    using _release = { [Symbol.dispose]: () => released.resolve() }
    const page = await visit('queues/why/')
    await matches(page, 'queues', /why\/alone\s+No worker\s+0\s+1\s/)
    await matches(page, 'queues', /why\/hung\s+Waiting for a free worker\s+1\s+1\s+\S+ s\s+0\s+1\s+\S+ s\s+0/)
    await fits(page, 'queues')
    await click(page, 'why/hung')
    await matches(page, 'jobs', new RegExp(`stuck\\s+running for \\S+ s\\s+1\\s+\\S+/${process.pid}`))
    await click(page, 'Cancel all running jobs of why/hung')
    await shows(page, 'queue-done', 'Cancelled 1 running job.')
    await click(page, 'All queues')
    await click(page, 'why/failing')
    await matches(
      page,
      'jobs',
      /failed\s+in backoff for .*, due in .*out of paper.*later\s+delayed for .*, due in 2 h/s,
    )
    await fits(page, 'delayed')
  })

  test('reaches all queues and jobs, and retries and cancels all of a state', async () => {
    const [names, ids] = [numbered('many/', 150), numbered('job-', 300)]
    await Promise.all(names.slice(0, -1).map((name) => db.queue(name).enqueue('')))
    const queue = await withDeadJobs(names.at(-1)!, ids)
    const page = await visit('queues')
    await page.fill('#queue-prefix', 'many/')
    expect(await allPages(page, 'queues')).toEqual(names)
    await click(page, 'many/149')
    expect((await allPages(page, 'jobs')).sort()).toEqual(ids)
    // The jobs die again at once, and must not be retried a second time.
    const worker = queue.work(() => Promise.reject(new Error('again')), { concurrency: 50, onError: () => undefined })
    await click(page, 'Retry all dead jobs of many/149')
    await shows(page, 'queue-done', 'Retried 300 dead jobs.')
    await queue.idle()
    await worker.close()
    await queue.enqueue('stays', { delay: '1h' })
    await click(page, 'Cancel all dead jobs of many/149')
    await shows(page, 'queue-done', 'Cancelled 300 dead jobs.')
    await shows(page, 'jobs', 'No job is dead.')
    expect(await queue.counts()).toEqual({ ready: 0, delayed: 1, running: 0, dead: 0 })
  })

  test('reaches all locks, holders, waiters and sessions', async () => {
    await using other = await connect(dev.url, { timeout: '60s' })
    const ended = new AbortController()
    const options = { ttl: '5m', wait: '5m', signal: ended.signal } as const
    const [locks, owners] = [numbered('held/', 120), numbered('owner-', 110)]
    await Promise.all(locks.map((name) => other.lock(name, { ttl: '5m' })))
    const sessions = await Promise.all(owners.map((name) => other.session({ name, ttl: '5m' })))
    const pool = other.semaphore('pool', { limit: 110 })
    for (const owner of owners) await pool.acquire({ owner, ttl: '5m' })
    const waiting = Promise.allSettled(Array.from({ length: 113 }, () => db.lock('held/000', options)))
    onTestFinished(async () => void (ended.abort(), await waiting))
    const page = await visit('locks')
    await shows(page, 'locks', '113: ')
    expect(await allPages(page, 'sessions')).toEqual(expect.arrayContaining(sessions.map(({ id }) => String(id))))
    expect(await allPages(page, 'locks')).toEqual([...locks, 'pool'])
    await click(page, 'pool')
    expect((await allPages(page, 'lock-holders')).map((text) => text.split(' ')[0])).toEqual(owners)
    await click(page, 'All locks')
    await click(page, 'Show all')
    expect(await allPages(page, 'lock-waiters')).toEqual(Array.from({ length: 113 }, (_, i) => String(i + 1)))
    await fits(page, 'lock')
  })

  test('reaches the oldest version of a long history', async () => {
    await Promise.all(numbered('value-', 700).map((value) => db.kv.put('long', value)))
    const page = await visit('key/long')
    for (const oldest of ['value-690', 'value-660', 'value-540', 'value-060']) {
      await shows(page, 'key-history', oldest)
      await page.click('#key-older')
    }
    await shows(page, 'key-history', 'value-000')
    await page.click('#key-newest')
    await shows(page, 'key-history', 'value-699')
  })

  test('shows a choice on a phone, and keeps the view when the group is switched', async () => {
    for (const name of numbered('phone/', 10)) await db.queue(name).enqueue('', { id: 'first' })
    await dev.succeed('group', 'create', 'orders')
    const page = await visit('queues/phone/', PHONE)
    await click(page, 'phone/009')
    await shows(page, 'jobs', 'first')
    for (const id of ['queue-name', 'jobs'])
      expect((await page.locator(`#${id}`).boundingBox())!.y).toSatisfy((y) => y >= 0 && y < PHONE.height)
    await fits(page, 'queue')
    await page.click('header summary')
    await page.locator('header').getByRole('link', { name: 'orders' }).click()
    await shows(page, 'queue-note', 'This queue is unknown')
    expect(page.url()).toBe(`${proxy!.url}?group=orders#/queue/phone/009`)
  })

  test('shows an error with its lines and emoji, and leaves the id its room', async () => {
    const family = '👨‍👩‍👧'
    const id = 'invoice-2027-000123'
    await withDeadJobs('errors', [id], `\u001b[31mred\u001b[39m ${family}\n    at here\u202e\n${'x'.repeat(1_024)}`)
    const page = await visit('queue/errors')
    await shows(page, 'jobs', `red ${family}\n    at here\\u{202e}\nxxx`)
    expect(await page.getByRole('link', { name: id }).evaluate((link) => link.getClientRects().length)).toBe(1)
    await fits(page, 'error')
    await page.setViewportSize(PHONE)
    await fits(page, 'error')
    await click(page, id)
    await shows(page, 'job-error', `red ${family}\n    at here`)
    await fits(page, 'job')
  })

  test('does not take the login page of a proxy for the confirmation of a change', async () => {
    await db.queue('login').enqueue('')
    const page = await visit('queue/login')
    await page.route(/queues\/change/, (route) => route.fulfill({ contentType: 'text/html', body: '<h1>Sign in</h1>' }))
    await click(page, 'Pause login')
    await shows(page, 'queue-done', 'A proxy answered with status 200')
  })

  test('a saved key and an open page do not keep the operator from enforcing TLS', async () => {
    const page = await visit('key/long')
    await shows(page, 'key-history', 'value-699')
    await page.fill('#key-value', 'saved')
    await click(page, 'Save')
    await shows(page, 'key-done', 'Saved')
    await db.close()
    await dev.succeed('secure')
    await dev.succeed('secure', '--enforce')
  })
})
