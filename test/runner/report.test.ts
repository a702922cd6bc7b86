import { expect, test } from 'vitest'
import { TestReport } from './report.mjs'

const file = (name: string, ms: number, statuses: string[], status = 'passed') => ({
  name,
  status,
  startTime: 0,
  endTime: ms,
  assertionResults: statuses.map((each, i) => ({ status: each, fullName: `test ${i}` })),
})

test.each([
  [true, '1 passed, 1 failed'],
  [false, '1 passed, 0 failed, 1 skipped'],
])('a skipped test fails only in CI (%s)', (skipsFail, last) => {
  const report = new TestReport({ skipsFail })
  report.add('unit', { files: [file('a', 1, ['passed', 'skipped'])], ok: true })
  expect(report.summary().trimEnd().split('\n').at(-1)).toBe(last)
})

test('a run that fails without a failed test counts as one failure', () => {
  const report = new TestReport({ skipsFail: false })
  report.add('unit', { files: [file('a', 1, [], 'failed')], ok: false })
  report.add('process', { files: [], ok: false })
  expect(report.failed).toBe(2)
})

test('the summary gives the message of a failure without its stack', () => {
  const report = new TestReport({ skipsFail: false })
  const failed = { status: 'failed', fullName: 'it works', failureMessages: ['Error: one\ntwo\n    at f (a.ts:1:1)'] }
  report.add('unit', { files: [{ ...file('a', 1, []), assertionResults: [failed] }], ok: false })
  expect(report.summary()).toMatch(/: it works\n {4}Error: one\n {4}two\nfailed files:\n {2}a\n0 passed, 1 failed\n$/)
})

test('the summary lists the 20 slowest files, the slowest first', () => {
  const report = new TestReport({ skipsFail: false })
  report.add('unit', { files: Array.from({ length: 30 }, (_, i) => file(`f${i}`, 1_000 * i, ['passed'])), ok: true })
  const seconds = report.summary().match(/\d+(?=\.0 s)/g)!
  expect(seconds.map(Number)).toEqual(Array.from({ length: 20 }, (_, i) => 29 - i))
})

test('the summary gives the error of a hook whose tests were skipped', () => {
  const report = new TestReport({ skipsFail: true })
  report.add('unit', { files: [{ ...file('a', 1, ['skipped'], 'failed'), message: 'Hook timed out' }], ok: false })
  expect(report.summary()).toContain('an error outside of its tests\n    Hook timed out\n')
})
