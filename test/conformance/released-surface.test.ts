// Everything that a release documented is still there: exports, members, commands, flags and exit codes. So is every
// name that one of its entry points exported at run time, documented or not, unless that entry point is `internal`.
// released-data.test.ts does the same for HTTP routes and metrics.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildProgram, EXIT } from '@coppice/cli'
import { describe, expect, onTestFinished, test } from 'vitest'
import { runNode } from '../kit/command.mjs'
import { RELEASES, unpackPackages } from '../released/archive.mjs'
import { commandsOf, missingFrom } from '../released/surface.mjs'

interface Surface {
  exitCodes: object
  commands: Record<string, string>
  exports: string[]
}

/** Members in the reference of 0.1.0 that the next release did not have. This list must not grow. */
const GONE_BEFORE_7B201C16 = ['putKey', 'removeKey', 'answer', 'valueBytes', 'restMs'].map(
  (name) => `@coppice/vkv/core member KvMachine['${name}']`,
)

/** The names that the next release adds to public entry points, and must then keep. Helpers belong in `internal` ones. */
const ADDED = [
  // The lag up to which a standby's copy counts as current.
  'MAX_CURRENT_LAG_MS',
  // Errors are recognized across copies of the packages, except by a replica that evaluates a merge.
  'recognizeAllCopies isOwnMergeError',
  // The client of quotas parses sizes.
  'parseSize',
  // The import maps of released pages let the client import no other entry points (released-import-maps.test.ts).
  'drainOf inContext INSPECT Loop summaryOf unlessUnreachable WorkCount saysFormatIsNewer TokenCounts',
].join(' ')

const root = fileURLToPath(new URL('../..', import.meta.url))
const words = (text: string) => text.split(' ').filter(Boolean)

async function exportsIn(modules: string): Promise<string[]> {
  const { out, err } = await runNode([join(root, 'test/released/exports.mjs'), modules], { timeoutMs: 120_000 })
  expect(out, err).not.toBe('')
  return Object.entries<string[]>(JSON.parse(out)).flatMap(([entry, names]) => [
    entry,
    ...names.map((name) => `${entry} ${name}`),
  ])
}
let todaysExports: Promise<string[]> | undefined

describe.each(RELEASES)('the surface of %s', (release) => {
  const surface: Surface = JSON.parse(readFileSync(join(root, 'test/released', release, 'surface.json'), 'utf8'))

  test('keeps its commands, flags and exit codes', () => {
    const today: Record<string, string> = commandsOf(buildProgram())
    const gone = Object.entries(surface.commands).flatMap(([command, flags]) => {
      if (today[command] === undefined) return [command]
      const known = words(`${today[command]} ${today['coppice']}`)
      return words(flags).flatMap((flag) => (known.includes(flag) ? [] : `${command} ${flag}`))
    })
    expect(gone).toEqual([])
    expect(EXIT).toMatchObject(surface.exitCodes)
  })

  test('keeps what its entry points exported at run time', { timeout: 180_000 }, async () => {
    const project = mkdtempSync(join(tmpdir(), 'coppice-exports-'))
    onTestFinished(() => rmSync(project, { recursive: true, force: true }))
    const released = await exportsIn(unpackPackages(project, release))
    const today = new Set(await (todaysExports ??= exportsIn(join(root, 'node_modules'))))
    expect(released.length).toBeGreaterThan(250)
    expect(released.filter((name) => !today.has(name))).toEqual([])
    if (release !== RELEASES.at(-1)) return
    const isReleased = (name: string) =>
      released.includes(name) || released.includes(name.replace('@coppice/monitoring', '@coppice/lookout'))
    const added = [...today].filter((name) => !isReleased(name)).map((name) => words(name).at(-1))
    expect(new Set(added)).toEqual(new Set(words(ADDED)))
  })

  test('keeps its exports and their members', { timeout: 180_000 }, () => {
    expect(surface.exports.length).toBeGreaterThan(1_000)
    expect(missingFrom(root, surface.exports).filter((name) => !GONE_BEFORE_7B201C16.includes(name))).toEqual([])
  })
})
