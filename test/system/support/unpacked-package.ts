// A project with today's package, made without an install.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { REPOSITORY } from './foreign-project.ts'
import { packed } from './tarball.ts'

/**
 * Unpacks the tarball of this test run as the package `coppice` of `project`. The libraries and the packages
 * `@coppice/*` are links to those of this repository.
 */
export async function unpackTodaysPackage(project: string): Promise<void> {
  const installed = join(project, 'node_modules')
  mkdirSync(join(installed, 'coppice'), { recursive: true })
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  execFileSync('tar', ['xzf', (await packed()).tarball, '--strip-components=1'], { cwd: join(installed, 'coppice') })
  const modules = join(REPOSITORY, 'node_modules')
  for (const name of readdirSync(modules))
    if (!name.startsWith('.')) symlinkSync(join(modules, name), join(installed, name), 'junction')
}

/** Copies a directory of `examples` into `project`, where it runs on today's package. */
export async function unpackExample(name: string, project: string): Promise<void> {
  cpSync(join(REPOSITORY, 'examples', name), project, { recursive: true })
  await unpackTodaysPackage(project)
}
