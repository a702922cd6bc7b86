// The dashboard in Chromium while something is wrong with the cluster.
import { connect, type Db } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { click, edits, save, shows } from './dashboard-kit.ts'

describe.skipIf(BROWSER === undefined)('the dashboard of a cluster in trouble', () => {
  const dev = Host.dev()
  let browser: BrowserContext | undefined
  let page: Page
  let db: Db
  let origin: string

  beforeAll(async () => {
    await dev.start(['--config-servers', '1', '--spares', '0'])
    origin = `http://${dev.clusterJson.configServers[0]!.address}`
    db = await connect(dev.url, { timeout: '60s' })
    browser = await startBrowser()
    page = await browser.newPage()
  })
  afterAll(async () => {
    await browser?.close()
    await db?.close()
    await dev.remove()
  })

  /** Waits until all replicas are members, and the page knows it. */
  const primary = (): Promise<string> =>
    until('three members', async () => {
      const facts = (await page.textContent('#facts'))!
      const { members } = JSON.parse(await dev.succeed('status', '-o', 'json'))
      return members.length === 3 && facts.includes(`Primary${members[0]}`) && members[0]
    })

  test('the key browser shows a new value, and saves once, while the primary stays paused', async () => {
    await db.kv.put('key', 'first')
    await page.goto(`${origin}/#/key/key`)
    await edits(page, 'first')
    let paused = await primary()
    await dev.succeed('chaos', 'pause', paused)
    await db.kv.put('key', 'second')
    await edits(page, 'second')
    await dev.succeed('chaos', 'resume', paused)

    paused = await primary()
    await page.route(/keys\/change/, async (route) => {
      process.kill(dev.clusterJson.replicas.find(({ id }) => id === paused)!.pid, 'SIGSTOP')
      await route.continue()
    })
    await save(page, 'mine', 'key: Saved')
    await page.unroute(/keys\/change/)
    await dev.succeed('chaos', 'resume', paused)
    await primary()
    const values = []
    for await (const { value } of db.kv.history('key')) values.push(value)
    expect(values).toEqual(['mine', 'second', 'first'])
    expect(await page.innerText('#key-done')).toContain('Saved')
  })

  test('a save ends, and keeps the edit, when the server of the page stands still', async () => {
    await page.goto(`${origin}/#/cluster`)
    const id = await primary()
    const own = await browser!.newPage()
    await own.goto(`http://${dev.clusterJson.replicas.find((each) => each.id === id)!.address}/#/key/key`)
    await edits(own, 'mine')
    await own.fill('#key-value', 'unsaved')
    await dev.succeed('chaos', 'pause', id)
    await click(own, 'Save')
    await shows(own, 'key-done', 'The server did not respond, so the outcome is unknown.')
    await edits(own, 'unsaved')
    expect(await own.isEditable('#key-value')).toBe(true)
    await own.close()
    await dev.succeed('chaos', 'resume', id)
  })

  test.each(['Kill', 'Pause'])('the advice after %s does not blame the network', async (action) => {
    await page.goto(`${origin}/#/cluster`)
    const id = await primary()
    await page.evaluate(`{
      const list = document.getElementById('problems')
      window.advice = ''
      new MutationObserver(() => (advice += list.textContent)).observe(list, { childList: true })
    }`)
    await click(page, `${action} ${id}`)
    await shows(page, 'problems', id)
    await expect.poll(() => page.innerText('#headline')).toMatch(new RegExp(`(?!${id})r\\d is the primary`))
    if (action === 'Pause') await click(page, `Resume ${id}`)
    await primary()
    expect(await page.evaluate('advice')).not.toMatch(/network|firewall/)
  })

  test('the headline reports a full quota, as doctor does, also on the page of another group', async () => {
    await dev.succeed('group', 'create', 'orders')
    await db.kv.put('large', 'x'.repeat(4_000))
    await dev.succeed('quota', 'set', '', '1KiB')
    await shows(page, 'problems', 'New keys fail with NO_SPACE')
    await shows(page, 'headline', 'needs attention')
    expect((await dev.coppice(['doctor'])).out).toMatch(/New\s+keys\s+fail\s+with\s+NO_SPACE/)
    await page.click('header summary')
    await page.locator('header').getByRole('link', { name: 'orders' }).click()
    await shows(page, 'group-switch', 'Group orders')
    await shows(page, 'problems', 'used up, or nearly so, in group main')
  })

  test('an unknown group is called unknown, and the switch leads to a known one', async () => {
    await page.goto(`${origin}/?group=odrers`)
    await shows(page, 'headline', 'The group odrers is unknown')
    await shows(page, 'group-problem', 'no group named odrers')
    await page.click('header summary')
    await page.locator('header').getByRole('link', { name: 'main' }).click()
    await shows(page, 'headline', 'is the primary')
  })

  test('no server is shown as up after the whole cluster has stopped', async () => {
    await shows(page, 'servers', 'up for')
    await dev.stop('SIGINT')
    await shows(page, 'headline', 'The state of the cluster is unknown')
    expect(await page.innerText('body')).not.toMatch(/healthy|up for/i)
    expect(await page.title()).toContain('✕')
  })
})
