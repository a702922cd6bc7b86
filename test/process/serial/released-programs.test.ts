// The programs in the manual of the last release still work. The nightly tier runs those of the older releases.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { RELEASES } from '../../released/archive.mjs'
import { scratch, testProgramsOf } from '../support/released-programs.js'

const LAST = RELEASES.at(-1)!

testProgramsOf([LAST], [[LAST, LAST, 'today']])

test("beside the packages of the last release, the name coppice imports that release's code", async () => {
  const program = "import('coppice/runtime/server').then(({ VERSION }) => console.log(VERSION))"
  expect(await runNode(['-e', program], { cwd: join(scratch, LAST) })).toEqual({ code: 0, out: `${LAST}\n`, err: '' })
})
