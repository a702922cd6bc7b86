// Writes that bypass the methods of a Map or a Set of the state.
import { command, defineMachine } from '@coppice/machine'
import { expect, test } from 'vitest'
import { hosted } from '../../support/hosted.ts'

const initial = () => ({ map: new Map([['a', 1]]), set: new Set(['a']), runs: 0 })
type State = ReturnType<typeof initial>

const WRITES: Record<string, (s: State) => unknown> = {
  'Map set': (s) => Map.prototype.set.call(s.map, 'a', 2),
  'Map getOrInsert': (s) => Map.prototype.getOrInsert.call(s.map, 'b', 2),
  'Map delete': (s) => Map.prototype.delete.call(s.map, 'a'),
  'Map clear': (s) => Map.prototype.clear.call(s.map),
  'Set add': (s) => Set.prototype.add.call(s.set, 'b'),
  'Set delete': (s) => Set.prototype.delete.call(s.set, 'a'),
  'Set clear': (s) => Set.prototype.clear.call(s.set),
}

const machineOf = (write: (s: State) => unknown) =>
  defineMachine({ name: 'm', version: 1, initial, commands: { run: command((s) => void (write(s), s.runs++)) } })

test.each(Object.entries(WRITES))('a command fails if it calls %s through the prototype', (_name, write) => {
  const replica = hosted(machineOf(write))
  expect(replica.do('run', undefined)).toMatchObject({
    code: 'UNSUPPORTED_USE',
    message: expect.stringContaining('call the method on the collection itself'),
  })
  expect(replica.state).toMatchObject({ runs: 0 })
})

test.each(Object.entries(WRITES))('an entry of log format 6 with such a %s replays as it first ran', (_name, write) => {
  expect(hosted(machineOf(write), { logFormat: 6 }).do('run', undefined).kind).toBe('done')
})
