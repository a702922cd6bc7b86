// Builds and downloads that test files share, also when they run in parallel workers.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { withLock } from '../../../scripts/package/build-lock.mjs'

const requested = new Map<string, Promise<void>>()

/** Resolves when `dir` is complete. The first caller runs `make`, which creates `dir`; all others wait for it. */
export function madeOnce(dir: string, make: () => Promise<void>): Promise<void> {
  mkdirSync(dirname(dir), { recursive: true })
  const made: Promise<void> =
    requested.get(dir) ??
    withLock(`${dir}.lock`, async () => {
      if (existsSync(`${dir}.done`) && existsSync(dir)) return
      // An earlier attempt may have failed halfway.
      for (const path of [`${dir}.done`, dir]) rmSync(path, { recursive: true, force: true })
      await make()
      writeFileSync(`${dir}.done`, '')
    })
  requested.set(dir, made)
  return made
}
