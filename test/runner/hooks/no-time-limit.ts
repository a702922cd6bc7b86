// In the background, a test may get almost no CPU time while the other stages run, so any limit would fail it by chance.
import { beforeEach, expect } from 'vitest'

beforeEach(({ task }) => {
  expect(task.timeout, 'the time limit of a test that runs in the background').toBe(0)
})
