// The pace of a workspace's saves.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Saver } from '../../../../packages/mergeable/src/client/storage/saver.ts'

/** Starts a save whose encoding takes `encodeMs`, and makes a second change while it is written. */
async function changeTwice(encodeMs: number) {
  const written: unknown[] = []
  const timers = new Map<() => void, number>()
  let now = 0
  const change = (text: string) =>
    saver.changed('copy', (records) => {
      now += encodeMs
      records.set('copy', text)
    })
  const write = async (records: Map<string, string>) => {
    await Promise.resolve()
    if (written.push(records.get('copy')) === 1) change('second')
  }
  const after = (ms: number, run: () => void) => (timers.set(run, ms), () => void timers.delete(run))
  const saver: Saver = new Saver({ storage: { write }, monotonicMs: () => now, after } as never)
  change('first')
  await nextTurn()
  return { saver, written, timers }
}

test.each([
  [2, 40],
  [50, 100],
])('after a save that took %i ms to encode, the next one waits for %i ms', async (encodeMs, pauseMs) => {
  const { written, timers } = await changeTwice(encodeMs)
  expect([written, [...timers.values()]]).toEqual([['first'], [pauseMs]])
  for (const run of timers.keys()) run()
  await nextTurn()
  expect([written, timers.size]).toEqual([['first', 'second'], 0])
})

test('a caller that waits for the save ends the pause', async () => {
  const { saver, written, timers } = await changeTwice(2)
  await saver.saved()
  expect([written, timers.size]).toEqual([['first', 'second'], 0])
})

test('a cheap save is followed by the next one at once', async () => {
  expect((await changeTwice(0)).written).toEqual(['first', 'second'])
})
