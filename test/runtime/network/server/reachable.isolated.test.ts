// Where a server is reached, and where it is looked for.
import { networkInterfaces } from 'node:os'
import { reachableAddress } from '@coppice/runtime/server'
import type { Channel, ChannelOwner } from '@coppice/runtime'
import { describe, expect, it, vi } from 'vitest'
import { Peer } from '../../../../packages/runtime/src/network/link/peer.ts'

describe('reachableAddress', () => {
  it('a server on one interface advertises that address', async () => {
    expect(await reachableAddress('127.0.0.2:7111', [])).toBe('127.0.0.2:7111')
    expect(await reachableAddress('memory of r1', ['c1'])).toBe('memory of r1')
  })

  it('a server on all interfaces advertises its address towards the others', async () => {
    expect(await reachableAddress('0.0.0.0:7111', ['127.0.0.1:7101'])).toBe('127.0.0.1:7111')
    expect(await reachableAddress('[::]:7111', ['127.0.0.1:7101'])).toBe('127.0.0.1:7111')
  })

  const hasIPv6 = Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === '::1'))
  it.skipIf(!hasIPv6)('a server on all interfaces advertises an IPv6 address in brackets', async () => {
    expect(await reachableAddress('[::]:7111', ['[::1]:7101'])).toBe('[::1]:7111')
  })
})

describe('Peer', () => {
  /** Dials that all fail, or hang, in their order. */
  function unreachable(hang = false): { peer: Peer; dialed: string[] } {
    const dialed: string[] = []
    const dial = (address: string): Channel => {
      dialed.push(address)
      const channel = {
        owner: undefined as unknown as ChannelOwner,
        bufferedBytes: 0,
        send: () => undefined,
        cork: () => undefined,
        uncork: () => undefined,
        close: () => undefined,
        cut: () => undefined,
      }
      if (!hang) queueMicrotask(() => channel.owner.onClose(1006, 'nobody is there'))
      return channel
    }
    const peer = new Peer('c2', 'c1', dial, (each) => ({
      hello: () => {
        throw new Error('not reached')
      },
      refuse: () => undefined,
      onOpen: () => undefined,
      onMessage: () => undefined,
      onClose: (link) => each.onClose(link, 'no answer'),
    }))
    return { peer, dialed }
  }

  // Whoever tells of an old address last must not make the new one forgotten.
  it('an unreachable address gives way to the other known addresses', async () => {
    const { peer, dialed } = unreachable()
    peer.setAddress('old:1')
    peer.setAddress('new:1')
    peer.setAddress('old:1')
    await vi.waitUntil(() => {
      peer.connect()
      return dialed.length >= 3
    })
    expect(dialed.slice(0, 3)).toEqual(['new:1', 'old:1', 'new:1'])
  })

  it('an address that is learned during a dial is dialed next', () => {
    const { peer, dialed } = unreachable(true)
    peer.setAddress('old:1')
    peer.connect()
    peer.setAddress('new:1')
    peer.connect()
    expect(dialed).toEqual(['old:1', 'new:1'])
    peer.close('the test is over', 1000)
  })

  it('addresses that fail in turn are reported once', async () => {
    const { peer, dialed } = unreachable()
    peer.setAddress('old:1')
    peer.setAddress('new:1')
    const news: string[] = []
    await vi.waitUntil(() => {
      const before = dialed.length
      peer.connect()
      if (dialed.length > before && peer.isNews('nobody is there')) news.push(peer.dialedAt)
      return dialed.length >= 4
    })
    expect(news).toEqual(['new:1', 'old:1'])
  })
})
