// The test runner's queries of git.
import { execFileSync } from 'node:child_process'

/** Returns the lines or, with -z, the paths that git prints in the repository `cwd`. */
function git(cwd, ...args) {
  const out = execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' })
  return out.split(args.includes('-z') ? '\0' : '\n').filter(Boolean)
}

/**
 * The files that differ between the working tree and the last commit that it shares with `base`. A moved file counts
 * under both names.
 * @param {string} cwd
 * @param {string} base
 */
export function changedFiles(cwd, base) {
  return [
    ...git(cwd, 'diff', '--name-only', '--no-renames', '-z', '--merge-base', base, '--'),
    ...git(cwd, 'ls-files', '--others', '--exclude-standard', '-z'),
  ]
}

/**
 * The commit that is checked out. Throws if the working tree differs from it.
 * @param {string} cwd
 */
export function cleanCommit(cwd) {
  const changed = changedFiles(cwd, 'HEAD')
  if (changed.length > 0)
    throw new Error(`a release is tested on a commit; commit or remove the changes to ${changed.join(', ')}`)
  return git(cwd, 'rev-parse', 'HEAD')[0]
}
