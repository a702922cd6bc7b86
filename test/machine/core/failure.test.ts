// Whatever a command or a query throws, its replica goes on, and callers hear a text that all replicas have alike.
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { hosted } from '../support/hosted.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const half = '\u{1F600}'.slice(0, 1)
const THROWN: Record<string, [() => unknown, Any]> = {
  'half a character': [
    () => Object.assign(new Error(`no ${half}`), { code: half }),
    { name: 'Error', message: 'no \ufffd', code: '\ufffd' },
  ],
  'a message that is no text': [() => Object.assign(new Error(), { message: { a: 1 } }), { message: '' }],
  'a message that cannot be read': [
    () =>
      Object.defineProperty(new Error(), 'message', {
        get: () => {
          throw new Error('no')
        },
      }),
    { message: '' },
  ],
  'a very long message': [() => new Error('x'.repeat(1_000_000)), { message: 'x'.repeat(10_000) }],
  'no error': [() => half, { name: 'Error', message: '\ufffd' }],
  nothing: [() => undefined, { name: 'Error', message: 'undefined was thrown' }],
  'a built-in error with fields': [
    () => Object.assign(new RangeError('too few'), { code: 409, left: [3], run: () => 1 }),
    { name: 'RangeError', message: 'too few', fields: { code: 409, left: [3] } },
  ],
}
const anything = { '~standard': { validate: (value: unknown) => ({ value }) } } as Any
const machine = defineMachine({
  name: 'thrower',
  version: 1,
  initial: () => ({ count: 0 }),
  commands: {
    fail: command(anything, (s: Any, what: Any) => {
      s.count++
      throw THROWN[what]![0]()
    }),
  },
  queries: {
    failToo: query(anything, (_: Any, what: Any) => {
      throw THROWN[what]![0]()
    }),
  },
})

test.each(Object.keys(THROWN))('a command that throws %s fails with a message and changes nothing', (what) => {
  const there = hosted(machine)
  const expected = { kind: 'failed', ...THROWN[what]![1] }
  expect(there.do('fail', what)).toMatchObject(expected)
  expect(there.ask('failToo', what)).toMatchObject(expected)
  expect(there.state).toEqual({ count: 0 })
})

test('data that is nested too deeply is refused in the same way everywhere', () => {
  const nested = defineMachine({
    name: 'nested',
    version: 1,
    initial: () => ({ kept: undefined }),
    commands: {
      keep: command(anything, (s: Any, levels: Any) => {
        let data: unknown = 1
        for (let i = 0; i < levels; i++) data = [data]
        s.kept = data
      }),
    },
  })
  const there = hosted(nested)
  expect(there.do('keep', 100)).toMatchObject({ kind: 'done' })
  for (const levels of [1_000, 100_000])
    expect(there.do('keep', levels)).toMatchObject({
      kind: 'failed',
      name: 'NoDataError',
      message: expect.stringContaining('nested too deeply'),
    })
})

test('a command that throws a part of the state fails with a message', () => {
  const there = hosted(
    defineMachine({
      name: 'thrower',
      version: 1,
      initial: () => ({ items: [1] }),
      commands: {
        fail: command((s: Any) => {
          throw s.items
        }),
      },
    }),
  )
  expect(there.do('fail', undefined)).toMatchObject({
    kind: 'failed',
    name: 'Error',
    message: 'an instance of Array was thrown',
  })
  expect(there.state).toEqual({ items: [1] })
})
