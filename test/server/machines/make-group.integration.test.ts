// Which files a server takes machines of further groups from.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { fileIn } from '../../../packages/server/src/machines/make-group.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-machines-'))
const machines = join(dir, 'machines')
mkdirSync(machines)
for (const file of ['machines/seats.ts', 'other.ts']) writeFileSync(join(dir, file), '')
symlinkSync(join(dir, 'other.ts'), join(machines, 'link.ts'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

test('a file below the machines directory is accepted by either name', () => {
  const file = join(machines, 'seats.ts')
  expect([fileIn(machines, 'seats.ts', 'r1'), fileIn(machines, file, 'r1')]).toEqual([file, file])
})

test.each([
  ['../other.ts', `r1 loads state machines only from ${machines}, and ../other.ts is outside that directory`],
  ['link.ts', `r1 loads state machines only from ${machines}, and link.ts is outside that directory`],
  [
    'nix.ts',
    `r1 has no file ${join(machines, 'nix.ts')}: the module of a state machine must be in the --machines directory`,
  ],
])('%s is refused with a reason', (file, why) => {
  expect(() => fileIn(machines, file, 'r1')).toThrow(why)
})

test('a server without a machines directory accepts no file', () => {
  expect(() => fileIn(undefined, 'seats.ts', 'r1')).toThrow('start it with --machines DIR')
})
