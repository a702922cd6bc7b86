// One AbortSignal for any number of calls: one listener, which leaves with the last of them.
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { whenAborted } from '@coppice/protocol'
import { sourcesWith } from '../../kit/sources.mjs'

test('many abort listeners share one, and are called in order', () => {
  const end = new AbortController()
  const called: number[] = []
  for (let i = 0; i < 100; i++) whenAborted(end.signal, () => called.push(i))
  expect(getEventListeners(end.signal, 'abort').length).toBe(1)
  end.abort()
  expect(called).toEqual(Array.from({ length: 100 }, (_, i) => i))
  expect(getEventListeners(end.signal, 'abort').length).toBe(0)
})

test('the shared listener is removed with the last user, and added again for the next', () => {
  const end = new AbortController()
  const called: string[] = []
  const stopA = whenAborted(end.signal, () => called.push('a'))
  const stopB = whenAborted(end.signal, () => called.push('b'))
  stopA()
  stopA()
  expect(getEventListeners(end.signal, 'abort').length).toBe(1)
  stopB()
  expect(getEventListeners(end.signal, 'abort').length).toBe(0)
  whenAborted(end.signal, () => called.push('c'))
  end.abort()
  expect(called).toEqual(['c'])
})

test('a listener that an earlier one removes is not called', () => {
  const end = new AbortController()
  const called: string[] = []
  const stops: (() => void)[] = []
  whenAborted(end.signal, () => stops[0]!())
  stops.push(whenAborted(end.signal, () => called.push('stopped')))
  whenAborted(end.signal, () => called.push('other'))
  end.abort()
  expect(called).toEqual(['other'])
})

test('all packages listen to abort signals through this module', () => {
  expect(sourcesWith(/\.addEventListener\(\s*'abort'/)).toEqual(['protocol/src/base/abort.ts'])
})
