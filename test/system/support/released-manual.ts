// The programs in the READMEs and docs/ of the previous release.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { unpackReleased } from '../../released/archive.mjs'
import { upgraded } from '../../released/upgrade-steps.ts'
import { examplesOf, type Example } from './readme.ts'
import { PREVIOUS } from './released-packages.ts'

/** Returns the programs as they were released. `where` is VERSION/PAGE:LINE. */
export function releasedPrograms(): Example[] {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-released-manual-'))
  try {
    unpackReleased('manual', dir, PREVIOUS)
    const pages = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.md'))
    return pages.sort().flatMap((page) => examplesOf(join(dir, page), `${PREVIOUS}/${page}`))
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

/** Returns the programs after the upgrade steps of the changelog. */
export function upgradedPrograms(): Example[] {
  return releasedPrograms().map((program) => ({
    ...program,
    code: upgraded(program.where.slice(`${PREVIOUS}/`.length), program.code),
  }))
}

/** Whether a program uses an adapter. It then needs a library that is installed only below adapters/. */
export function usesAdapter({ code }: Example): boolean {
  const adapters = readdirSync(new URL('../../../adapters', import.meta.url))
  return adapters.some((name) => code.includes(`coppice/${name}'`))
}
