// An intact majority serves without an operator, and writes that a group lacks are kept and reported.
import { nodeBytes, nodeText } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { allSequences } from '../../simulation/majority/generate.ts'
import { NAMED_SEQUENCES } from '../../simulation/majority/named.ts'
import { runSequence } from '../../simulation/majority/run-sequence.ts'
import { runCleanSequences } from '../../simulation/majority-tests.ts'

const ports = { bytes: nodeBytes, text: nodeText }

test.each([1, 2])('the named sequences keep the rules with seed %i', async (seed) => {
  await runCleanSequences(Object.values(NAMED_SEQUENCES), seed)
})

test('every sequence of three events keeps the rules if one host has the config leader and the primary', async () => {
  await runCleanSequences(allSequences(3).filter((sequence) => sequence.startsWith('primary=1')))
})

test('the enumeration leaves out only the mirror images of hosts with the same roles', () => {
  const oneByOne = allSequences(3).filter((sequence) => !sequence.includes('+'))
  const eventsOf = (layout: string): string[] =>
    oneByOne.filter((sequence) => sequence.startsWith(layout)).map((sequence) => sequence.slice(layout.length))
  const mirrored = (events: string): string => events.replace(/[23]/g, (host) => (host === '2' ? '3' : '2'))
  const all = new Set(eventsOf('primary=2'))
  // A host has two events while it runs, and three while it is down.
  expect(all.size).toBe(6 * (3 * 6 + 4 * 8))
  expect(new Set(eventsOf('primary=1').flatMap((events) => [events, mirrored(events)]))).toEqual(all)
})

test('a sequence and its seed determine the whole run', async () => {
  const run = (seed: number) => runSequence('stop1 move1', { ports, seed, trace: 'events' })
  const first = await run(1)
  expect(await run(1)).toEqual(first)
  expect(await run(2)).not.toEqual(first)
})

test('loseAny loses each set of hosts that may fail', async () => {
  expect(await runSequence('loseAny', { ports })).toMatchObject({ violation: undefined, losses: 3 })
  expect(await runSequence('crash1 loseAny', { ports })).toMatchObject({ violation: undefined, losses: 0 })
})

test.each(['start1', 'stop1 crash1', 'stop4', 'reboot1', 'primary=4', 'size2', 'stop1 renumberAll', 'loseAny stop1'])(
  'the sequence "%s" is refused',
  async (text) => {
    await expect(runSequence(text, { ports })).rejects.toThrow(RangeError)
  },
)
