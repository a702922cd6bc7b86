// The tarball of the package `coppice`, packed once for each test run in the way that the manual describes, and the
// manual's commands that install it. It is packed in a copy of the repository, so no test changes the original's files.
import { cpSync, readFileSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { expect } from 'vitest'
import { manifestOf } from '../../../scripts/package/entries.mjs'
import { ForeignProject, HUNG_INSTALL_MS, REPOSITORY, type RunInProject } from './foreign-project.ts'
import { madeOnce } from './made-once.ts'

/** The time limit of a test or hook that builds or installs. It may have to wait for another worker's build. */
export const INSTALL_MS = 15 * 60_000
const CLONE = '/PATH/TO/coppice'
const PACK = `npm pack --quiet ${CLONE}`

export interface Packed {
  /** A git repository whose one commit holds the working tree under test. It is installed and built. */
  readonly clone: string
  readonly tarball: string
}

/** Returns the tarball of this run. The first call in any worker builds it. */
export async function packed(): Promise<Packed> {
  const dir = join(process.env['TEST_RUN_DIR']!, 'packed')
  const clone = join(dir, 'coppice')
  await madeOnce(dir, async () => {
    const builder = new ForeignProject()
    const git = `git -C '${clone}' -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false`
    // This also works in a source archive, which is not a git repository.
    const snapshot = `git init -q '${clone}' && ${git} --work-tree='${REPOSITORY}' add -A && ${git} commit -q -n -m snapshot`
    await runScript(builder, `${snapshot} && ${git} reset -q --hard`)
    // With the repository's libraries, the copy does not install them again.
    const filter = (path: string) => !/^\.(cache|vite|experimental)/.test(basename(path))
    const options = { recursive: true, verbatimSymlinks: true, preserveTimestamps: true, filter }
    await cp(join(REPOSITORY, 'node_modules'), join(clone, 'node_modules'), options)
    await runScript(builder, PACK.replace(CLONE, `'${clone}'`))
    cpSync(builder.dir, dir, { recursive: true })
    builder.remove()
  })
  return { clone, tarball: join(dir, `coppice-${manifestOf(REPOSITORY).version}.tgz`) }
}

/** The first `sh` block of a page that contains `text`. `page` is relative to the repository. */
export function commandsOf(page: string, text: string): string {
  const blocks = [...readFileSync(join(REPOSITORY, page), 'utf8').matchAll(/^```sh\n([^`]*)^```$/gm)]
  const found = blocks.map(([, block]) => block!).find((block) => block.includes(text))
  if (found === undefined) throw new Error(`${page} has no commands with "${text}"`)
  return found
}

/**
 * Runs commands of the manual in a shell, and fails if one of them fails. They must contain the line that `packed` has
 * run, and get its tarball without another build.
 */
export async function follow(project: ForeignProject, commands: string, env: RunInProject['env'] = {}): Promise<void> {
  const { clone, tarball } = await packed()
  const lines = commands.split('\n')
  const isPack = (line: string) => [PACK, PACK.replace(' --quiet', '')].includes(line)
  expect(lines.filter(isPack)).toHaveLength(1)
  const script = lines.map((line) => (isPack(line) ? `cp '${tarball}' .` : line.replaceAll(CLONE, `'${clone}'`)))
  await runScript(project, script.join('\n'), env)
}

/** Runs commands in a shell, and fails if one of them fails. */
export async function runScript(project: ForeignProject, script: string, env: RunInProject['env'] = {}): Promise<void> {
  const npm = { npm_config_prefer_offline: 'true', npm_config_audit: 'false', npm_config_update_notifier: 'false' }
  // With -e alone, the shell would ignore a failure before `&&`.
  const strict = script.replaceAll(' && ', '\n')
  // An install from a git URL builds the package, which takes minutes.
  const hungMs = /npm install (?!.*git\+)/.test(script) ? HUNG_INSTALL_MS : undefined
  const ran = await project.run(['-ec', strict], { command: 'sh', env: { ...npm, ...env }, ms: INSTALL_MS, hungMs })
  expect(ran.code, `${script}\n${ran.out}${ran.err.slice(-4000)}`).toBe(0)
}
