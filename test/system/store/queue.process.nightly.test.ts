// A queue on real servers, at full size.
import { test } from 'vitest'
import { expectExactBalance } from '../support/queue-load.ts'

test('10,000 jobs each add to a balance exactly once, through repeated faults', { timeout: 900_000 }, () =>
  expectExactBalance(10_000, 2),
)
