// An operator handles the pending work of a user-defined machine in the dashboard.
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { BROWSER, startBrowser } from '../support/browser.ts'
import { startMisbehavingMachine } from '../support/misbehaving-machine.ts'
import { allPages } from './dashboard-kit.ts'

test.skipIf(BROWSER === undefined)('the dashboard lists a timer that fails, and retries and cancels it', async () => {
  const { dev, app, other, calls } = await startMisbehavingMachine()
  const id = await calls.plan()
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.goto(new URL('?group=app', /look: +(http\S+)/.exec(dev.output)![1]).href)
  await page.getByRole('link', { name: 'Pending work' }).click()
  await page.getByRole('cell', { name: 'Error: <b>no bell</b>' }).waitFor()
  await page.getByRole('button', { name: `Retry ${id}` }).click()
  await page.getByText(`${id} was retried`).waitFor()
  await page.getByRole('button', { name: `Cancel ${id}` }).click()
  await until('the cancellation', async () => (await app.pendingWork(other)).length === 0)
  await page.getByText('No work is pending.').waitFor()
  const ids = await Promise.all(Array.from({ length: 130 }, () => calls.planLater()))
  await page.reload()
  expect((await allPages(page, 'work')).sort()).toEqual(ids.sort())
})
