// A client lists the keys of its queued merges without the servers' parser.
import { expect, test } from 'vitest'
import { encodeMerge, keysOfMerge } from '../../../../../packages/vkv/src/core/wire/operations/merge-operations.ts'

const bytes = (text: string) => new TextEncoder().encode(text)

test('the keys of a merge are found behind guards and every optional part of an edit', () => {
  const value = bytes('12')
  const plain = { type: bytes('counter'), typeVersion: 1, rule: bytes('sum'), lca: { version: 3 }, incoming: { value } }
  const parts = [
    { ifVersion: 4 },
    { stamp: 5 },
    { sender: { id: value, merges: 6 } },
    { lca: { value } },
    { incoming: { delta: value } },
    {},
  ]
  const steps = parts.map((part, i) => ({ ...plain, ...part, key: bytes('k'.repeat(i + 1)) }))
  const operation = Uint8Array.of(0, ...encodeMerge(steps, [{ lock: bytes('lock'), fence: 1 }]))
  expect(keysOfMerge(operation, 1)).toEqual(steps.map(({ key }) => key))
})
