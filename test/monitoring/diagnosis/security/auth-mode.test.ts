// The findings about servers that do not enforce authentication.
import { expect, test } from 'vitest'
import {
  authModeFindings,
  isReachable,
  type SeenAuthMode,
} from '../../../../packages/monitoring/src/diagnosis/security/auth-mode.ts'

const seen = (id: string, address: string, authMode: SeenAuthMode['authMode'], lacking = 0): SeenAuthMode => ({
  id,
  address,
  authMode,
  lacking,
})

test('a loopback address does not count as reachable', () => {
  expect(['127.0.0.1:7101', '127.0.0.9:7101', 'localhost:7101', '[::1]:7101'].filter(isReachable)).toEqual([])
  expect(['10.0.0.1:7101', '0.0.0.0:7101', '[fd00::1]:7101', 'db:7101'].every(isReachable)).toBe(true)
})

test('only unsecured servers that other hosts can reach are reported', () => {
  expect(authModeFindings([seen('c1', '127.0.0.1:7101', 'disabled'), seen('r1', '10.0.0.1:7111', 'strict')])).toEqual(
    [],
  )
  const [found, ...more] = authModeFindings([
    seen('c1', '10.0.0.1:7101', 'disabled'),
    seen('r1', '127.0.0.1:7111', 'disabled'),
  ])
  expect(found!.cause).toBe('the cluster is not secured: it is open to anyone who can reach 10.0.0.1:7101')
  expect(more).toEqual([])
})

test('servers in the transition to TLS report the clients that would be refused', () => {
  const both = [seen('c1', '10.0.0.1:7101', 'permissive'), seen('r1', '10.0.0.1:7111', 'permissive', 2)]
  expect(authModeFindings(both)[0]!.effect).toContain('2 at r1')
  expect(authModeFindings([both[0]!])[0]!.effect).toContain('All connected clients already use TLS and a token')
})
