// The shopping list's page of each release works unchanged on today's packages. Its import map names files of those.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Dev } from '../../kit/dev.mjs'
import { freePort, within } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../../process/support/browser.js'
import { settingsOf } from '../../process/support/example-output.js'
import { unpackTodaysPackage } from '../../process/support/unpacked-package.js'
import { RELEASES, unpackReleased } from '../../released/archive.mjs'

// 0.1.0 has no page.
test.skipIf(BROWSER === undefined).each(RELEASES.slice(1))('two pages of %s share a shopping list', async (release) => {
  const project = mkdtempSync(join(tmpdir(), 'coppice-released-page-'))
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  unpackReleased('examples', join(project, 'examples'), release)
  await unpackTodaysPackage(project)
  const [dev, port] = [new Dev(), await freePort()]
  const origin = `http://127.0.0.1:${port}`
  onTestFinished(() => dev.remove())
  await dev.start(['--config-servers', '1', '--replicas', '1', '--spares', '0', '--allow-origin', origin])
  const env = { ...settingsOf(dev), PORT: String(port) }
  const server = spawn(process.execPath, [join(project, 'examples/shopping-list/serve.mjs')], { env })
  onTestFinished(() => void server.kill('SIGKILL'))
  await within('web server', once(server.stdout, 'data'))

  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const [ada, ben] = [await browser.newPage(), await browser.newPage()]
  for (const [name, page] of Object.entries({ ada, ben })) {
    await page.goto(`${origin}/?as=${name}`)
    await expect.poll(() => page.innerText('body')).toContain('all sent')
  }
  await ada.getByRole('textbox', { name: 'item' }).fill('tea')
  await ada.getByRole('button', { name: 'Add' }).click()
  await expect.poll(() => ben.innerText('ul')).toContain('tea')
})
