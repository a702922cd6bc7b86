// The page in a real browser: a newcomer kills the primary and sees who takes over. Skipped where no
// Chromium is installed.
import { connect } from '@coppice/vkv'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { click, startProxy } from './dashboard-kit.ts'

const dev = Host.dev()
let browser: BrowserContext | undefined
let page: Page
const problems: string[] = []
beforeAll(async () => {
  if (BROWSER === undefined) return
  await dev.start()
  browser = await startBrowser()
  page = await browser.newPage()
  page.on('pageerror', ({ message }) => problems.push(message))
  await page.goto(await until('address of the page', () => /look: +(http\S+)/.exec(dev.output)?.[1]))
})
afterAll(async () => {
  await browser?.close()
  await dev.remove()
})

function shown(message: RegExp): Promise<RegExpExecArray> {
  return until(String(message), async () => message.exec(await page.innerText('body')) ?? undefined)
}

/** Waits until the headline names the same primary as `coppice status`. */
function agreedPrimary(): Promise<string> {
  return until('a primary on which the page and the command agree', async () => {
    const { members } = JSON.parse((await dev.coppice(['status', '-o', 'json'])).out) as { members: string[] }
    const headline = await page.innerText('#headline')
    return headline.includes(`${members[0]} is the primary`) ? members[0] : undefined
  })
}

test.skipIf(BROWSER === undefined)(
  'the dashboard shows the new primary after its button has killed the old one',
  async () => {
    const [, first] = await shown(/(r\d) is the primary/)
    await page.getByRole('button', { name: `Kill ${first}` }).press('Enter')
    await shown(new RegExp(`${first} was killed`))
    await click(page, 'Events')
    await shown(new RegExp(`epoch \\d+: primary (?!${first})r\\d.*because a server failed: .*${first} `))
    await page.goBack()
    await shown(/Last write pause\s+\S+ m?s \((failover|repair), epoch \d+\)/)
    expect(await agreedPrimary()).not.toBe(first)
    await until('the end of the notice', async () => (await page.innerText('#done')) === '')
    expect(problems).toEqual([])
  },
)

test.skipIf(BROWSER === undefined)('the dashboard shows the age of a lock, and a lease as etcdctl does', async () => {
  const { configServers, replicas } = dev.clusterJson
  await using db = await connect(configServers.map(({ address }) => address))
  await using _lock = await db.lock('aged', { ttl: '5m' })
  const body = JSON.stringify({ ID: String(0xabc123), TTL: 300 })
  await until(
    'a lease',
    async () => (await fetch(`http://${replicas[0]!.address}/v3/lease/grant`, { method: 'POST', body })).ok,
  )
  await click(page, 'Locks and sessions')
  const [, first] = await shown(/token \d+, held for (?:at least )?([\d.]+) s/)
  await shown(new RegExp(`held for (at least )?(?!${first} )[\\d.]+ s`))
  await shown(/0000000000abc123\s+etcd lease/)
  await page.goBack()
})

test.skipIf(BROWSER === undefined)('a button of the dashboard makes a member the primary', async () => {
  const [, first] = await shown(/(r\d) is the primary/)
  const another = page.getByRole('button', { name: /^Make primary r\d$/ }).first()
  const [, next] = /(r\d)$/.exec((await another.getAttribute('aria-label'))!)!
  await page.getByRole('button', { name: `Make primary ${next}` }).press('Enter')
  await shown(new RegExp(`${next} is the primary`))
  expect(next).not.toBe(first)
  const { members } = JSON.parse((await dev.coppice(['status', '-o', 'json'])).out)
  expect(members[0]).toBe(next)
})

test.skipIf(BROWSER === undefined)(
  'the dashboard shows the values of the metrics, and shows names as text',
  async () => {
    const db = await connect(`coppice://${dev.clusterJson.configServers.map(({ address }) => address).join(',')}`)
    const name = '<b>bold</b>'
    const lock = await db.lock(name)
    const waiting = new AbortController()
    const next = db.lock(name, { signal: waiting.signal }).catch(() => undefined)
    const session = await db.session({ name })
    await db.kv.put('present', 'yes', { session })
    await Promise.all([1, 2, 3].map(() => db.kv.watch('present').ready))
    await click(page, 'Locks and sessions')
    await shown(
      new RegExp(`${name}\\s+lock\\s+\\S+ token ${lock.token}, held for (at least )?[\\d.]+ s\\s+Revoke\\s+1: \\S+`),
    )
    await shown(new RegExp(`${name}\\s+10 s\\s+1`))
    await click(page, 'Cluster')
    await shown(/Watchers\s+3\s/)
    const watchers = async (): Promise<number> => {
      const metrics = await Promise.all(
        dev.clusterJson.replicas.map(async ({ address }) => (await fetch(`http://${address}/metrics`)).text()),
      )
      return metrics.reduce((sum, text) => sum + Number(/^coppice_watchers\{.*\} (\d+)$/m.exec(text)![1]), 0)
    }
    // A watch that moves to another member is briefly counted twice, or not at all.
    await expect.poll(watchers, { timeout: 30_000 }).toBe(3)
    waiting.abort()
    await next
    await db.close()
  },
)

test.skipIf(BROWSER === undefined)('the dashboard shows an empty chart before the first sample', async () => {
  // As text: the runner of the tests would rewrite the import.
  const message = await page.evaluate(`import('/page/charts/chart.js').then(({ Chart }) => {
    const chart = new Chart('Calls', ' a second')
    document.body.append(chart.element)
    chart.show(['writes', 'reads'], [[], [], []], [])
    return chart.element.innerText
  })`)
  expect(message).toContain('no data yet')
})

test.skipIf(BROWSER === undefined)(
  'behind a proxy path, the dashboard shows all groups and names the group of each event',
  async () => {
    expect((await dev.coppice(['group', 'create', 'orders'])).code).toBe(0)
    const proxy = await startProxy(dev.clusterJson.configServers[0]!.address)
    const direct = page
    page = await browser!.newPage()
    try {
      await page.goto(proxy.url)
      await shown(/main\s+r\d\s+3 of 3\s+r\d\s+healthy\s+orders\s+r\d\s+3 of 3\s+r\d\s+healthy/)
      await page.getByRole('link', { name: 'orders' }).click()
      await shown(/group orders of cluster/)
      await click(page, 'Events')
      await shown(/r\d is the primary of epoch \d+ \(group orders\)/)
      await shown(/c\d activated epoch .*\(group main\)/)
      await click(page, 'Locks and sessions')
      await shown(/No lock is held/)
      expect(proxy.outside).toEqual([])
    } finally {
      await page.close()
      page = direct
      proxy.close()
    }
  },
)

test.skipIf(BROWSER === undefined)('the dashboard continues at another server when its own is gone', async () => {
  const [, from] = await shown(/live from (\w+)/)
  await dev.coppice(['chaos', 'kill', from!, '--no-restart'])
  await shown(new RegExp(`live from (?!${from})\\w+`))
  await shown(new RegExp(`${from} does not answer.*2 of 3 config servers are up`))
})
