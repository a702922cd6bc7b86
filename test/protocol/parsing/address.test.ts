// HOST:PORT as people write it.
import { dialProblem, isEveryInterface, parseHostPort, textOfHostPort } from '@coppice/protocol'
import { describe, expect, it } from 'vitest'

const normal = (text: string): string | undefined => {
  const at = parseHostPort(text)
  return at === undefined ? undefined : textOfHostPort(at)
}

describe('parseHostPort', () => {
  it.each([
    ['10.0.0.1:7101', '10.0.0.1:7101'],
    ['node-1.example.com:7101', 'node-1.example.com:7101'],
    ['my_host:1', 'my_host:1'],
    ['bücher.example:7101', 'bücher.example:7101'],
    ['[::1]:7101', '[::1]:7101'],
    ['::1:7101', '[::1]:7101'],
    ['fd00::a:7101', '[fd00::a]:7101'],
    ['1:2:3:4:5:6:7:8:7101', '[1:2:3:4:5:6:7:8]:7101'],
    ['::ffff:10.0.0.1:7101', '[::ffff:10.0.0.1]:7101'],
    [':::7101', '[::]:7101'],
  ])('the address %s is accepted', (text, address) => {
    expect(normal(text)).toBe(address)
  })

  it.each([
    'host',
    ':7101',
    'host:',
    'host:70000',
    'host:port',
    'a b:1',
    'user@host:1',
    'host/x:1',
    '300.1.1.1:7101',
    'host.1:7101',
    'a:b:7101',
    '1:2:3:7101',
    '1::2::3:7101',
    '[host]:7101',
    '[::1:7101',
    '::12345:7101',
  ])('the address %s is rejected', (text) => {
    expect(parseHostPort(text)).toBeUndefined()
  })

  it('every accepted address makes a valid URL', () => {
    for (const text of ['10.0.0.1:7101', 'host:1', '::1:7101', '1:2:3:4:5:6:7:8:7101', '::ffff:10.0.0.1:7101', 'a_b:2'])
      expect(new URL(`ws://${normal(text)!}/`).port).toBe(normal(text)!.slice(normal(text)!.lastIndexOf(':') + 1))
  })
})

describe('dialProblem', () => {
  it('an address that nobody can reach is named', () => {
    expect(dialProblem('10.0.0.1:7101')).toBeUndefined()
    expect(dialProblem('0.0.0.0:7101')).toContain('is a wildcard address')
    expect(dialProblem('[::]:7101')).toContain('is a wildcard address')
    expect(dialProblem('10.0.0.1:0')).toContain('has no port')
    expect(dialProblem('[fe80::1%eth0]:7101')).toContain('only from its own host')
    for (const host of ['*', '224.0.0.1', '239.1.2.3', '255.255.255.255', '[FF02::1]'])
      expect(dialProblem(`${host}:7101`)).toContain('is a multicast or broadcast address')
    for (const host of ['223.0.0.1', '224.example', 'ff02', '[ff::1]'])
      expect(dialProblem(`${host}:7101`)).toBeUndefined()
    expect(dialProblem('x')).toContain('is not host:port')
  })

  it('every spelling of the wildcard address is recognized', () => {
    expect(['0.0.0.0', '::', '0::0', '0:0::'].filter((host) => !isEveryInterface(host))).toEqual([])
    expect(['::1', '10.0.0.0', '0::1'].filter(isEveryInterface)).toEqual([])
  })
})
