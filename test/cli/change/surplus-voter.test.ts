// Which config server gives up its vote when a cluster shrinks.
import type { ConfigState } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { surplusVoter } from '../../../packages/cli/src/change/surplus-voter.ts'

/** Takes the host and the zone of c1, c2 and so on. */
function cluster(...hosts: (readonly [string, string?])[]): ConfigState {
  const configServers = hosts.map(([host], i) => ({ id: `c${i + 1}`, storeId: '', address: `${host}:7101` }))
  const servers = hosts.map(([host, zone], i) => ({ id: `r${i + 1}`, storeId: '', address: `${host}:7111`, zone }))
  return { configServers, servers } as ConfigState
}

test('the highest address goes first, with numbers compared as numbers', () => {
  expect(surplusVoter(cluster(['db-2'], ['db-10'], ['db-9']), []).id).toBe('c2')
})

test('a zone keeps its only vote', () => {
  expect(surplusVoter(cluster(['db-1', 'east'], ['db-2', 'east'], ['db-3', 'west']), []).id).toBe('c2')
})

test('a server that is down goes before all others', () => {
  expect(surplusVoter(cluster(['db-1', 'west'], ['db-2', 'east'], ['db-3', 'east']), ['c1']).id).toBe('c1')
})

test('the first host keeps its vote, because the URL from init names no other', () => {
  expect(surplusVoter(cluster(['db-9'], ['db-2'], ['db-3']), []).id).toBe('c3')
})
