// A change of one token, user or role must not look at the others.
import { MAX_TOKEN_PREFIX_CHARS, type UserChange } from '@coppice/protocol'
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import { TokenTable } from '../../../../../packages/replica/src/core/state/tokens/token-table.ts'

const hashOf = (name: string): string => Buffer.from(name).toString('hex').padEnd(64, '0')
const creation = (id: string, prefixes: string[] = ['p/']) =>
  ({ kind: 'create', id, hash: hashOf(id), scopes: ['read'], prefixes, ttlMs: null, uses: null }) as never

/** Counts the reads of the properties of the objects that it has wrapped. */
class Reads {
  count = 0

  of<T extends object>(item: T): T {
    return new Proxy(item, { get: (target, name) => (this.count++, Reflect.get(target, name)) })
  }
}

test('creating, finding, rotating and revoking a token reads no other token', () => {
  const [table, reads] = [new TokenTable(), new Reads()]
  for (let i = 1; i <= 100; i++) table.set(reads.of(table.apply(creation(`t${i}.`), i, 0).token!))
  reads.count = 0
  table.apply(creation('new'), 101, 0)
  table.apply({ kind: 'rotate', id: 'new', hash: hashOf('second') }, 102, 0)
  table.apply({ kind: 'revoke', id: 'new' }, 103, 0)
  for (const name of ['new', 'second']) expect(table.withFingerprint(tokenFingerprint(hashOf(name)))?.id).toBe('new')
  expect(table.withFingerprint(tokenFingerprint(hashOf('unknown')))).toBeUndefined()
  expect(reads.count).toBe(0)
})

test('the prefixes of a token count once towards their limit, however often it changes', () => {
  const table = new TokenTable()
  table.apply(creation('a', ['x'.repeat(MAX_TOKEN_PREFIX_CHARS - 2)]), 1, 0)
  table.apply({ kind: 'rotate', id: 'a', hash: hashOf('second') }, 2, 0)
  expect(table.apply(creation('b'), 3, 0).problem).toBe('')
  expect(table.apply(creation('c'), 4, 0).problem).toContain('exceeds the limit')
})

test('adding a user and deleting its role reads no other user', () => {
  const [{ users }, reads] = [new TokenTable(), new Reads()]
  for (let serial = 1; serial <= 100; serial++) {
    const name = `u${serial}.`
    users.load({ user: reads.of({ name, serial, certificateHash: hashOf(name), password: null, roles: ['other'] }) })
  }
  reads.count = 0
  const changes: UserChange[] = [
    { kind: 'user.add', user: 'new', certificateHash: hashOf('new'), password: null },
    { kind: 'role.add', role: 'own' },
    { kind: 'user.grant-role', user: 'new', role: 'own' },
    { kind: 'role.delete', role: 'own' },
  ]
  for (const [i, change] of changes.entries()) expect(users.apply(`id${i}`, change, 101 + i)).toBeUndefined()
  expect(users.answer({ kind: 'user', name: 'new' })).toEqual({ names: [] })
  expect(reads.count).toBe(0)
})
