// A real browser, if one is installed, and its pages as somebody uses them.
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium, type BrowserContext } from 'playwright-core'

const NAMES = ['chromium', 'google-chrome']
const TIMEOUT_MS = 60_000

/** Undefined: none is installed. */
export const BROWSER = (process.env['PATH'] ?? '')
  .split(delimiter)
  .flatMap((dir) => NAMES.map((name) => join(dir, name)))
  .find((path) => existsSync(path))

/** Nobody but this machine is asked for anything. */
export async function startBrowser(): Promise<BrowserContext> {
  const browser = await chromium.launchPersistentContext('', {
    executablePath: BROWSER!,
    args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  })
  browser.setDefaultTimeout(TIMEOUT_MS)
  return browser
}
