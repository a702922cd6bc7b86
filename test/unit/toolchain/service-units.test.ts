// The systemd units of the manual: all alike in what keeps a server running.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const docs = fileURLToPath(new URL('../../../docs', import.meta.url))
/** A server that was told to end does so within this (runtime/src/process/shutdown.ts). */
const ORDERLY_END_S = 10

test('the service units restart without limit, and allow time to stop', () => {
  const pages = readdirSync(docs, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'))
  const units = pages.flatMap((name) =>
    [...readFileSync(join(docs, name), 'utf8').matchAll(/```ini\n(.*?)```/gs)].flatMap(({ 1: text }) =>
      text!.includes('[Service]') ? [text!] : [],
    ),
  )
  expect(units.length).toBeGreaterThan(0)
  for (const unit of units) {
    expect(unit).toContain('StartLimitIntervalSec=0')
    expect(unit).toContain('Restart=always')
    expect(Number(/TimeoutStopSec=(\d+)/.exec(unit)?.[1])).toBeGreaterThan(ORDERLY_END_S)
  }
})
