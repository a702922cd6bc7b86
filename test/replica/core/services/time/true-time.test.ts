// Who tells a client what time it is.
import { expect, test } from 'vitest'
import { startCluster } from '../../../support/setup.ts'

// Another primary may have told a later time than this one knows.
test.each([true, false])('an isolated primary does not report the time (leases: %s)', (leaseReads) => {
  const { c } = startCluster({ leases: leaseReads, params: { leaseReads } })
  const reported: boolean[] = []
  c.onClient = (_server, _connection, message) => {
    if (message.kind === 'timeAnswer') reported.push(message.range !== null)
  }
  c.client('a', 5, { kind: 'time', requestId: 1 })
  c.run(1_000)
  for (const other of ['b', 'c', 'c1']) c.cut.add(`a>${other}`)
  c.run(1_000)
  c.client('a', 5, { kind: 'time', requestId: 2 })
  c.run(1_000)
  expect(reported).toEqual([true, false])
})
