// Names of commands and properties are kept as texts; none is taken for another.
import { defineMachine } from '@coppice/machine'
import { Reader, Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { decodeData } from '../../../../packages/machine/src/core/data/decode.ts'
import { encodeData } from '../../../../packages/machine/src/core/data/encode.ts'

test('objects decode correctly when their names overflow the cache of names', () => {
  const names = Array.from({ length: 5_000 }, (_, i) => (i % 3 === 0 ? `größe ${i}` : 'n'.repeat(i % 40) + i))
  const value = { ['__proto__']: 1, '': 2, ...Object.fromEntries(names.map((name, i) => [name, i])) }
  const out = new Writer()
  encodeData(value, out, nodeBytes)
  for (let i = 0; i < 3; i++) {
    const found = decodeData(new Reader(out.view()), nodeBytes) as object
    expect(Object.entries(found)).toEqual(Object.entries(value))
  }
})

test('a definition with an unknown field is refused', () => {
  const misspelt = { name: 'app', version: 1, initial: () => ({}), commands: {}, invariants: () => false }
  expect(() => defineMachine(misspelt)).toThrow('a definition has no field "invariants"')
})
