// Uses the dashboard as a person does.
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'

export const click = (page: Page, name: string) =>
  page
    .getByRole('button', { name, exact: true })
    .or(page.getByRole('link', { name, exact: true }))
    .click()
export const shows = (page: Page, id: string, text: string) =>
  expect.poll(() => page.innerText(`#${id}`)).toContain(text)
export const edits = (page: Page, text: string) => expect.poll(() => page.inputValue('#key-value')).toBe(text)

export async function save(page: Page, text: string, outcome: string): Promise<void> {
  await page.fill('#key-value', text)
  await click(page, 'Save')
  await shows(page, 'key-done', outcome)
}

/** The texts in the first column of a table, from all its pages. */
export async function allPages(page: Page, id: string): Promise<string[]> {
  const names = page.locator(`#${id} tbody th`)
  const next = page.locator(`#${id} .pages:not([hidden]) button:not([aria-disabled=true])`, { hasText: 'Next' })
  const all: string[] = []
  await names.first().waitFor()
  for (let number = 2; ; number++) {
    all.push(...(await names.allInnerTexts()))
    if ((await next.count()) === 0) return all
    await next.click()
    await shows(page, id, `Page ${number}`)
  }
}

const PATH = '/ops/coppice'

/** A reverse proxy that serves `upstream` below a path, and replaces the Host header. `outside` has the requests that left the path. */
export async function startProxy(upstream: string) {
  const outside: string[] = []
  const server = createServer((incoming, response) => {
    const { url = '', method, headers } = incoming
    if (!url.startsWith(`${PATH}/`)) return void (outside.push(url), response.writeHead(404).end())
    const options = { method, headers: { ...headers, host: upstream } }
    const forward = request(`http://${upstream}${url.slice(PATH.length)}`, options, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    })
    response.once('close', () => forward.destroy())
    incoming.pipe(forward.on('error', () => response.destroy()))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${PATH}/`
  return { url, outside, close: () => server.close().closeAllConnections() }
}
