// examples/shopping-list as two people use it: both go on while the cluster is away, and have
// everything of each other afterwards. In terminals, and in pages of a real browser (skipped where
// none is installed).
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../../packages/cli/src/base/free-ports.ts'
import { withoutSettings } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackExample } from '../support/unpacked-package.ts'

const example = mkdtempSync(join(tmpdir(), 'coppice-lists-'))
const dev = Host.dev()
const started = new Set<ChildProcess>()
let ports: readonly number[]
let allowed: readonly string[]
let cluster: string

beforeAll(async () => {
  await unpackExample('shopping-list', example)
  ports = await freePorts('127.0.0.1', 2)
  allowed = ['--allow-origin', `http://127.0.0.1:${ports[0]}`]
  await dev.start(allowed)
  cluster = dev.clusterJson.configServers.map(({ address }) => address).join(',')
}, INSTALL_MS)
afterAll(async () => {
  for (const child of started) child.kill('SIGKILL')
  await dev.remove()
  rmSync(example, { recursive: true, force: true })
})

class Program {
  readonly #child: ChildProcess
  out = ''

  constructor(name: string, args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    this.#child = spawn(process.execPath, [join(example, name), ...args], {
      env: { ...withoutSettings(), COPPICE_CONFIG: cluster, SHOPPING_LIST_DIR: join(example, 'lists'), ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    started.add(this.#child)
    this.#child.stdout!.on('data', (data) => (this.out += data))
  }

  type(line: string): void {
    this.#child.stdin!.write(`${line}\n`)
  }

  says(line: string): Promise<unknown> {
    return until(line, () => this.out.trimEnd().split('\n').at(-1) === line)
  }
}

test('two terminals that edit the list while the cluster is down end with all edits', async () => {
  const ada = new Program('terminal.mjs', ['ada'])
  const ben = new Program('terminal.mjs', ['ben'])
  ada.type('milk')
  await ben.says('milk (all sent)')
  await dev.stop('SIGINT')
  ada.type('bread')
  ben.type('-milk')
  await ada.says('milk, bread (not sent yet)')
  await ben.says('nothing (not sent yet)')
  await dev.start(allowed)
  await ada.says('bread (all sent)')
  await ben.says('bread (all sent)')
  ada.type('-bread')
  await ben.says('nothing (all sent)')
})

test.skipIf(BROWSER === undefined)(
  'two pages that edit the list while the cluster is down end with all edits',
  async () => {
    const url = await served(ports[0]!)
    const browser = await startBrowser()
    try {
      const ada = await opened(browser, `${url}/?as=ada`)
      const ben = await opened(browser, `${url}/?as=ben`)
      for (const page of [ada, ben]) await shows(page, 'all sent')
      await add(ada, 'tea')
      await shows(ben, 'tea Take off all sent')
      await dev.stop('SIGINT')
      await add(ada, 'jam')
      await shows(ada, 'tea Take off jam Take off not sent yet')
      await ben.getByRole('button', { name: 'Take off' }).first().click()
      await shows(ben, 'not sent yet')
      await dev.start(allowed)
      await shows(ada, 'jam Take off all sent')
      await shows(ben, 'jam Take off all sent')
    } finally {
      await browser.close()
    }
  },
)

test.skipIf(BROWSER === undefined)(
  'two browsers type offline, and one then runs a version with an additional field',
  async () => {
    const url = await served(ports[0]!)
    const browser = await startBrowser()
    const field = (page: Page, name: string) => page.getByRole('textbox', { name })
    const has = (page: Page, name: string, text: RegExp) =>
      until(`${name} ${text}`, async () => text.test(await field(page, name).inputValue()))
    const status = (page: Page, text: string) =>
      until(text, async () => (await page.getByRole('status').innerText()) === text)
    const type = async (page: Page, text: string) => {
      // Unlike a key press, a click waits until the page has opened its workspace and enabled the field.
      await field(page, 'notes').click()
      await field(page, 'notes').press('Control+End')
      await field(page, 'notes').pressSequentially(text)
    }
    try {
      const [cem, dee] = [await opened(browser, `${url}/?as=cem`), await opened(browser, `${url}/?as=dee`)]
      await type(cem, 'Buy:')
      await has(dee, 'notes', /^Buy:$/)
      await status(cem, 'all sent')
      await dev.stop('SIGINT')
      await type(cem, ' apples')
      await type(dee, ' pears')
      for (const page of [cem, dee]) await status(page, 'not sent yet')
      await dev.start(allowed)
      for (const page of [cem, dee]) await has(page, 'notes', /^Buy: (apples pears|pears apples)$/)

      await dee.goto(`${url}/?as=dee&version=2`)
      await field(dee, 'shop').fill('the market')
      await type(dee, '!')
      await has(cem, 'notes', /s!$/)
      expect(await field(cem, 'shop').isVisible()).toBe(false)
      await type(cem, '?')
      await has(dee, 'notes', /s!\?$/)
      // A device that has never seen the field finds it in the store, after the old version has written.
      await has(await opened(browser, `${url}/?as=eve&version=2`), 'shop', /^the market$/)
    } finally {
      await browser.close()
    }
  },
)

test.skipIf(BROWSER === undefined)(
  'a client in a browser handles large values, and pages of other origins are refused',
  async () => {
    const [own, foreign] = [await served(ports[0]!), await served(ports[1]!)]
    const browser = await startBrowser()
    const connected = (timeout: string): string =>
      `import('coppice').then(({ connect }) => connect('coppice://${cluster}', { timeout: '${timeout}' }))`
    try {
      const page = await opened(browser, own)
      const sum = `${connected('60s')}.then(async (db) => {
      const large = new Uint8Array(3_000_000).map((_, i) => i % 251)
      await db.kv.bytes.put('large', large)
      const value = await db.kv.bytes.get('large')
      await db.close()
      return value.length === large.length && value.every((byte, i) => byte === large[i])
    })`
      expect(await page.evaluate(sum)).toBe(true)
      const stranger = await opened(browser, foreign)
      expect(
        await stranger.evaluate(`${connected('2s')}.catch((error) => error.code + ': ' + error.message)`),
      ).toContain(`--allow-origin ${foreign}`)
    } finally {
      await browser.close()
    }
  },
)

const servers = new Map<number, Program>()

async function served(port: number): Promise<string> {
  const server = servers.get(port) ?? new Program('serve.mjs', [], { PORT: String(port) })
  servers.set(port, server)
  await until('page', () => server.out.startsWith('open '))
  return `http://127.0.0.1:${port}`
}

async function opened(browser: BrowserContext, url: string): Promise<Page> {
  const page = await browser.newPage()
  await page.goto(url)
  return page
}

async function add(page: Page, item: string): Promise<void> {
  await page.getByRole('textbox', { name: 'item' }).fill(item)
  await page.getByRole('button', { name: 'Add' }).click()
}

/** Waits for what is below the form. */
function shows(page: Page, text: string): Promise<unknown> {
  return until(text, async () => (await page.innerText('body')).replace(/\s+/g, ' ').trim() === `Shopping Add ${text}`)
}
