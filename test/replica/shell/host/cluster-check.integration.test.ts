// When a replica concludes that its data directory is another cluster's.
import { expect, test } from 'vitest'
import { ClusterCheck } from '../../../../packages/replica/src/shell/host/cluster-check.ts'

const refusal = { peer: 'c1', reason: 'cluster b met cluster a', code: 'WRONG_CLUSTER' }

test('a refusal at an address from the command line stops the replica', () => {
  const check = new ClusterCheck([{ id: 'c1', address: 'here:1' }], [])
  expect(check.onRefused({ ...refusal, address: 'here:1' })).toContain('belongs to a different cluster')
})

// Config servers moved, and those of another cluster have their former addresses.
test('a refusal at an address that only the store remembers is ignored', () => {
  const check = new ClusterCheck([{ id: 'c1', address: 'here:1' }], [{ id: 'c1' }])
  expect(check.onRefused({ ...refusal, address: 'formerly:1' })).toBeUndefined()
})
