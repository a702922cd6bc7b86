// Loads the package together with another version of its library. adapters/package.json installs those versions under
// aliases; here they are copied, with the built package, into a project in which they have their real names.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll } from 'vitest'
import { build } from '../../scripts/build.mjs'

const adapters = join(import.meta.dirname, '..')
/** Below node_modules, so that all other packages are found further up, and vitest leaves the files to Node. */
const projects = join(adapters, 'node_modules', '.projects')

/** Gives a project the package `coppice`, without its command. Through a link, the adapters would not find the libraries. */
export async function copyPackageInto(project: string): Promise<void> {
  await build()
  for (const part of ['package.json', 'dist/entries', 'dist/chunks', 'dist/types'])
    cpSync(join(adapters, '..', part), join(project, 'node_modules/coppice', part), { recursive: true })
}

/**
 * Makes a project with these libraries (real name: installed name), and removes it after the tests of the
 * calling file. `load` imports a module as the project would.
 */
export async function projectWith(libraries: Readonly<Record<string, string>>) {
  mkdirSync(projects, { recursive: true })
  const dir = mkdtempSync(join(projects, 'project-'))
  afterAll(() => rmSync(dir, { recursive: true, force: true }))
  await copyPackageInto(dir)
  for (const [name, installed] of Object.entries(libraries))
    cpSync(join(adapters, 'node_modules', installed), join(dir, 'node_modules', name), { recursive: true })
  writeFileSync(join(dir, 'load.mjs'), 'export const load = (name) => import(name)\n')
  const { load } = await import(pathToFileURL(join(dir, 'load.mjs')).href)
  return { dir, load }
}

const { devDependencies } = JSON.parse(readFileSync(join(adapters, 'package.json'), 'utf8'))

/** The oldest supported version of a library in adapters/package.json, and the alias under which it is installed. */
export function oldestOf(library: string): { version: string; installed: string } {
  const all = Object.entries<string>(devDependencies)
    .filter(([installed, spec]) => spec.startsWith(`npm:${library}@`) || installed === library)
    .filter(([installed]) => !installed.endsWith('-refused'))
    .map(([installed, spec]) => ({ installed, version: spec.replace(`npm:${library}@`, '') }))
  return all.sort((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }))[0]
}
