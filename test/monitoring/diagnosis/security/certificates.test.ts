// What `coppice status` says about certificates: which end soon, and how far the CA is replaced.
import { expect, test } from 'vitest'
import { endingSoon, replacementOf } from '../../../../packages/monitoring/src/diagnosis/security/certificates.ts'

const DAY_MS = 86_400_000
const of = (cas: Record<string, string[]>) => Object.entries(cas).map(([id, each]) => ({ id, cas: each, endsMs: 0 }))

test('a certificate that expires soon is named', () => {
  const seen = [
    { id: 'r1', cas: [], endsMs: 6 * DAY_MS },
    { id: 'r2', cas: [], endsMs: 8 * DAY_MS },
  ]
  expect(endingSoon(seen, 0)).toEqual([
    expect.objectContaining({ cause: 'the certificate of r1 expires on 1970-01-07 and has not been renewed' }),
  ])
})

test('the progress of a CA rotation is reported', () => {
  expect(replacementOf(of({ c1: ['a'], r1: ['a'] }))).toEqual([])
  expect(replacementOf(of({ c1: ['a', 'b'], r1: ['a'] }))).toEqual([
    expect.objectContaining({
      cause: 'the CA is being replaced: 1 of 2 servers still have only the old one (r1)',
      next: 'Continue on the host of a config server: coppice certs rotate-ca --data DIR',
    }),
  ])
  expect(replacementOf(of({ c1: ['a', 'b'], r1: ['a', 'b'] }))[0]!.cause).toContain('all servers have the new one')
  expect(replacementOf(of({ c1: ['b'], r1: ['a', 'b'] }))[0]!.cause).toContain('1 of 2 servers are done')
  expect(replacementOf(of({ c1: ['b'], r1: ['b'] }))).toEqual([])
})
