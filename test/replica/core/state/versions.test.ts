// Names of what a group may go by: the machine's version and the log's.
import { describe, expect, it } from 'vitest'
import { Versions } from '../../../../packages/replica/src/core/state/versions.ts'
import { CounterMachine } from '../../support/counter-machine.ts'

class TwoCounters extends CounterMachine {
  readonly versions = ['counter-1', 'counter-2']
  override digest = 'counter-1'
  use(version: string): void {
    this.digest = version
  }
}

describe('Versions', () => {
  it('version names cover all pairs, and omit the first log format', () => {
    const versions = new Versions(new TwoCounters(), 3)
    expect(versions.names).toEqual(['counter-1', 'counter-1 log/3', 'counter-2', 'counter-2 log/3'])
    expect([versions.current, versions.logFormat, versions.next]).toEqual(['counter-1', 2, 'counter-2 log/3'])
  })

  it('the next version is a newer one that all members have', () => {
    const versions = new Versions(new TwoCounters(), 3)
    expect(versions.newestOf([])).toBe('counter-2 log/3')
    expect(versions.newestOf([['counter-1', 'counter-1 log/3']])).toBe('counter-1 log/3')
    expect(versions.newestOf([['counter-1', 'counter-2'], versions.names])).toBe('counter-2')
    expect(versions.newestOf([['counter-1']])).toBeUndefined()
    versions.use('counter-2')
    expect(versions.newestOf([['counter-1', 'counter-1 log/3']])).toBeUndefined()
  })

  it('a newer machine keeps the log format', () => {
    const versions = new Versions(new TwoCounters(), 3)
    versions.use('counter-1 log/3')
    expect(versions.newestOf([])).toBe('counter-2 log/3')
    expect(versions.newestOf([['counter-1 log/3', 'counter-2']])).toBeUndefined()
  })

  it('a machine with needsNewer switches as far as any other', () => {
    const versions = new Versions(Object.assign(new TwoCounters(), { needsNewer: () => true }), 3)
    expect(versions.newestOf([])).toBe('counter-2 log/3')
  })

  it('a switch changes the machine and the log format, and names an unknown version', () => {
    const machine = new TwoCounters()
    const versions = new Versions(machine, 3)
    versions.use('counter-2 log/3')
    expect([machine.digest, versions.logFormat, versions.next]).toEqual(['counter-2', 3, undefined])
    expect(() => versions.use('counter-3')).toThrow(
      'the group runs version counter-3, and this program has only counter-1',
    )
  })

  it('a machine with one version has no newer one', () => {
    const versions = new Versions(new CounterMachine(), 2)
    expect([versions.names, versions.next, versions.hasSwitched]).toEqual([['counter-1'], undefined, false])
  })
})
