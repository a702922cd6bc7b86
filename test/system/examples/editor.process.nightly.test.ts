// examples/editor in Chromium: two people type into CodeMirror, see each other's cursors, go offline and come back.
// Skipped where no Chromium is installed.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { BrowserContext, Page, WebSocketRoute } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freePort } from '../../kit/index.mjs'
import { withoutSettings } from '../../kit/command.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { ForeignProject } from '../support/foreign-project.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackExample } from '../support/unpacked-package.ts'

const WAIT = { timeout: 90_000 }

/** A page whose connections to the cluster can be cut. */
class Person {
  readonly page: Page
  readonly errors: Error[] = []
  readonly #sockets = new Set<WebSocketRoute>()
  #isOnline = true

  private constructor(page: Page) {
    this.page = page
    page.on('pageerror', (error) => this.errors.push(error))
  }

  static async open(browser: BrowserContext, url: string): Promise<Person> {
    const person = new Person(await browser.newPage())
    await person.page.routeWebSocket(/./, (socket) => {
      if (person.#isOnline) person.#sockets.add(socket).add(socket.connectToServer())
      else void socket.close()
    })
    await person.page.goto(url)
    return person
  }

  async setOnline(isOnline: boolean): Promise<void> {
    this.#isOnline = isOnline
    await Promise.all([...this.#sockets].map((socket) => socket.close()))
    this.#sockets.clear()
  }

  /** Presses keys, and types the strings that are wrapped in an array. */
  async press(...keys: readonly (string | readonly [string])[]): Promise<void> {
    await this.page.getByRole('textbox').focus()
    for (const key of keys)
      await (typeof key === 'string' ? this.page.keyboard.press(key) : this.page.keyboard.insertText(key[0]))
  }

  /** Waits for the editor's content, with `[name]` for another person's cursor and braces around a selection. */
  async shows(expected: string): Promise<void> {
    const content = async () =>
      (await this.page.getByRole('textbox').innerHTML())
        .replaceAll(/<span class="caret" data-name="(\w+)"[^>]*><\/span>/g, '[$1]')
        .replaceAll(/<span class="selected">(.*?)<\/span>/g, '{$1}')
        .replaceAll('</div><div', '\n<div')
        .replaceAll(/<[^>]*>/g, '')
    await expect.poll(content, WAIT).toBe(expected)
  }

  async hasStatus(status: string): Promise<void> {
    await expect.poll(() => this.page.getByRole('status').innerText(), WAIT).toMatch(new RegExp(`^${status}`))
  }
}

describe.skipIf(BROWSER === undefined)('the CodeMirror example', () => {
  const dev = Host.dev()
  const project = new ForeignProject()
  let server: ChildProcess | undefined
  let browser: BrowserContext | undefined
  let url: string

  beforeAll(async () => {
    await unpackExample('editor', project.dir)
    const port = await freePort()
    url = `http://127.0.0.1:${port}`
    await dev.start(['--allow-origin', url, '--replicas', '1', '--config-servers', '1', '--spares', '0'])
    const config = dev.clusterJson.configServers.map(({ address }) => address).join(',')
    server = spawn(process.execPath, [join(project.dir, 'serve.mjs')], {
      env: { ...withoutSettings(), COPPICE_CONFIG: config, PORT: String(port) },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(server.stdout!, 'data')
    browser = await startBrowser()
  }, INSTALL_MS)
  afterAll(async () => {
    server?.kill('SIGKILL')
    await browser?.close()
    await dev.remove()
    project.remove()
  })

  test('two pages share their text and cursors, edit offline, come back, and undo only their own edits', async () => {
    const ada = await Person.open(browser!, `${url}/?as=ada`)
    const ben = await Person.open(browser!, `${url}/?as=ben`)
    await ada.press(['one two'], 'Enter', 'e', 'n', 'd')
    await ben.shows('one two\nend[ada]')
    await ben.press('Control+Home', 'End', 'Shift+ArrowLeft', 'Shift+ArrowLeft', 'Shift+ArrowLeft')
    await ada.shows('one [ben]{two}\nend')
    for (const person of [ada, ben]) await person.hasStatus('all sent')

    // A reload empties the undo history, so what follows is undone without the first edits.
    await ada.page.reload()
    await ada.shows('one [ben]{two}\nend')
    for (const person of [ada, ben]) await person.setOnline(false)
    await ada.press('Control+Home', ['zero 🌊 '])
    await ada.shows('zero 🌊 one [ben]{two}\nend')
    await ben.press(['2'])
    await ben.shows('one 2\nend[ada]')
    for (const person of [ada, ben]) await person.hasStatus('not sent yet')

    // Ben is still offline, and Ada's undo history survives her sync.
    await ada.setOnline(true)
    await ada.hasStatus('all sent')
    await ben.shows('one 2\nend[ada]')
    await ben.setOnline(true)
    await ada.shows('zero 🌊 one 2[ben]\nend')
    await ben.shows('zero 🌊 [ada]one 2\nend')

    await ada.press('Control+z', 'Control+z')
    await ben.shows('[ada]one 2\nend')
    await ben.press('Control+z')
    await ada.shows('one two[ben]\nend')
    await ada.press('Control+y')
    await ben.shows('zero 🌊 [ada]one two\nend')

    // An edit that was made offline outlives its page.
    await ben.setOnline(false)
    await ben.press('Control+End', ['!'])
    await expect.poll(() => savedInBrowser(ben.page, '!'), WAIT).toBe(true)
    await ben.page.reload()
    await ben.shows('zero 🌊 [ada]one two\nend!')
    await ben.setOnline(true)
    await ada.shows('zero 🌊 one two\nend![ben]')
    expect([...ada.errors, ...ben.errors]).toEqual([])
  })

  test('a refused paste is reported, and later typing reaches a second tab of the same person', async () => {
    const first = await Person.open(browser!, `${url}/?as=cy`)
    await first.hasStatus('all sent')
    await first.page.evaluate(`{
      const clipboardData = new DataTransfer()
      clipboardData.setData('text/plain', ('x'.repeat(999) + '\\n').repeat(18_000))
      document.querySelector('.cm-content').dispatchEvent(new ClipboardEvent('paste', { clipboardData, bubbles: true }))
    }`)
    expect(await first.page.getByRole('alert').innerText()).toMatch(/^edit refused: /)
    await first.press(['a note'])
    const second = await Person.open(browser!, `${url}/?as=cy`)
    await expect.poll(() => second.page.getByRole('textbox').textContent(), WAIT).toContain('a note')
    expect([...first.errors, ...second.errors]).toEqual([])
  })
})

/** Whether a record in any of the origin's IndexedDB databases contains a text. */
function savedInBrowser(page: Page, text: string): Promise<boolean> {
  return page.evaluate(`(async () => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
    const records = []
    for (const { name } of await indexedDB.databases()) {
      const db = await result(indexedDB.open(name))
      for (const store of db.objectStoreNames) records.push(await result(db.transaction(store).objectStore(store).getAll()))
      db.close()
    }
    return JSON.stringify(records).includes(${JSON.stringify(text)})
  })()`)
}
