// Uses the dashboard as a person does.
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
