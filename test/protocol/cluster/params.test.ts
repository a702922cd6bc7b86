import { DEFAULT_PARAMS, paramsOfNewGroup, paramsProblem } from '@coppice/protocol'
import { expect, test } from 'vitest'

test('a new group has short leases by default', () => {
  expect(paramsOfNewGroup()).toEqual({ ...DEFAULT_PARAMS, leaseMs: 450, renewMs: 150 })
})

test.each([{ renewMs: 300 }, { drift: 0.2 }, { ...DEFAULT_PARAMS, renewMs: 250 }])(
  'a new group gets long leases if %j requires them',
  (given) => {
    const params = paramsOfNewGroup(given)
    expect(params).toEqual({ ...DEFAULT_PARAMS, ...given })
    expect(paramsProblem(params)).toBeUndefined()
  },
)
