// The programs in the READMEs and docs/ of the releases.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RELEASES, unpackReleased } from '../../released/archive.mjs'
import { examplesOf, type Example } from './readme.js'

/** This block is no program: it uses the variables `db` and `order` without declaring them. */
const FRAGMENT = '0.1.0/docs/errors.md:27'

/** Returns the programs of a release. `where` is VERSION/PAGE:LINE. */
export function programsOf(release: string): Example[] {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-released-manual-'))
  try {
    unpackReleased('manual', dir, release)
    const pages = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.md'))
    const blocks = pages.sort().flatMap((page) => examplesOf(join(dir, page), `${release}/${page}`))
    return blocks.filter(({ where }) => where !== FRAGMENT)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

/** Returns the programs of all releases. Of identical programs, only that of the newest release is included. */
export function distinctPrograms(): Example[] {
  const all = RELEASES.flatMap(programsOf)
  return all.filter((program) => all.findLast(({ code }) => code === program.code) === program)
}

/** Whether a program uses an adapter. It then needs a library that is installed only below adapters/. */
export function usesAdapter({ code }: Example): boolean {
  const adapters = readdirSync(new URL('../../../adapters', import.meta.url))
  return adapters.some((name) => code.includes(`coppice/${name}'`))
}
