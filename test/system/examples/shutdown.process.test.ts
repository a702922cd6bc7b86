// A service that follows the manual. The nightly tier repeats each check twenty times.
import { test } from 'vitest'
import { checkFailovers, checkShutdowns } from '../support/service-checks.ts'

test("the manual's shutdown fails no request, cuts off no work, and exits with 0", () => checkShutdowns(2))

test('a kill of the primary fails no call with failFast', () => checkFailovers(1))
