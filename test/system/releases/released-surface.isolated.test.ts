// Everything that the previous release documented is still there: exports, members, commands, flags and exit codes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildProgram, EXIT } from '@coppice/cli'
import { expect, test } from 'vitest'
import { RELEASES } from '../../released/archive.mjs'
import { commandsOf, missingFrom } from '../../released/surface.mjs'

interface Surface {
  exitCodes: object
  commands: Record<string, string>
  exports: string[]
}

/** The commands and flags that the changelog tells users to replace. */
const REMOVED_FROM_COMMAND: string[] = []
/** The same for exports and members. */
const REMOVED_FROM_API: string[] = []

const root = fileURLToPath(new URL('../../..', import.meta.url))
const surface: Surface = JSON.parse(readFileSync(join(root, 'test/released', RELEASES.at(-1)!, 'surface.json'), 'utf8'))
const words = (text: string) => text.split(' ').filter(Boolean)

test('the command keeps the commands, flags and exit codes of the previous release', () => {
  const today: Record<string, string> = commandsOf(buildProgram())
  const gone = Object.entries(surface.commands).flatMap(([command, flags]) => {
    if (today[command] === undefined) return [command]
    const known = words(`${today[command]} ${today['coppice']}`)
    return words(flags).flatMap((flag) => (known.includes(flag) ? [] : `${command} ${flag}`))
  })
  expect(gone).toEqual(REMOVED_FROM_COMMAND)
  expect(EXIT).toMatchObject(surface.exitCodes)
})

test('the package keeps the exports and members of the previous release', { timeout: 180_000 }, () => {
  expect(surface.exports.length).toBeGreaterThan(1_000)
  expect(missingFrom(root, surface.exports)).toEqual(REMOVED_FROM_API)
})
