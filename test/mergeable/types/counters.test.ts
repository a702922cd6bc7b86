// The amounts that a counter takes.
import { counter, pncounter } from '@coppice/mergeable'
import { expect, test } from 'vitest'

test('an omitted amount is 1, and an undefined one is refused', () => {
  // A counter takes no stamps.
  const stamps = undefined as never
  for (const { draft } of [counter().edit(0, stamps), pncounter().edit({ inc: 0, dec: 0 }, stamps)]) {
    draft.add()
    expect(() => draft.add(undefined)).toThrow('integer')
    expect(draft.value).toBe(1)
  }
})
