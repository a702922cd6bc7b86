// Does what every test run needs once, before its first test.
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setup } from '../../scripts/setup.mjs'

/** Installs the packages. TEST_RUN_DIR then names a directory for what the test files share, such as the tarball. */
export async function prepareRun() {
  await setup()
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-run-')))
  process.env.TEST_RUN_DIR = dir
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))
}
