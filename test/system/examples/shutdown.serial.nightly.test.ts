// A service that follows the manual, through twenty deployments and twenty failovers.
import { test } from 'vitest'
import { checkFailovers, checkShutdowns } from '../support/service-checks.ts'

const LONG = { timeout: 600_000 }

test('twenty SIGTERMs under load fail no request and cut off no work', LONG, () => checkShutdowns(20))

test('twenty kills of the primary fail no call with failFast', LONG, () => checkFailovers(20))
