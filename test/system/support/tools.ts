// Finds the external programs that some tests use as their oracle. .ci/install installs them.
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'

/** The PATH, followed by the directories of the installed programs. */
export const TOOLS_PATH = [process.env['PATH'] ?? '', '/usr/sbin', join(tmpdir(), 'coppice-ops-tools', 'bin')].join(
  delimiter,
)

/** The path of a program on TOOLS_PATH. When it is missing, this says so, and the caller skips its test. */
export function findTool(name: string): string | undefined {
  const paths = TOOLS_PATH.split(delimiter).map((dir) => join(dir, name))
  const found = paths.find((path) => existsSync(path))
  if (found === undefined) process.stdout.write(`  ${name} is not installed, so the tests that need it are skipped\n`)
  return found
}
