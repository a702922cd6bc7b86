// Prepares the run when vitest is started by hand. The test runner has done that already, and says so by setting
// TEST_RUN_DIR.
import { prepareRun } from '../prepare-run.mjs'

export async function setup(): Promise<void> {
  if (process.env['TEST_RUN_DIR'] === undefined) await prepareRun()
}
