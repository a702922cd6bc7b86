// One row of the table of platforms, whose Node differs from that of CI. The nightly tier runs all rows.
import { onTestFinished, test } from 'vitest'
import { ForeignProject } from '../support/foreign-project.ts'
import { platformNamed, runScenario } from '../support/platforms.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

test('the package works on the oldest Node 26', { timeout: INSTALL_MS }, async () => {
  const platform = platformNamed('The oldest Node 26')
  const node = (await platform.install(platform))!
  const project = new ForeignProject()
  onTestFinished(() => project.remove())
  await unpackTodaysPackage(project.dir)
  await runScenario(platform, node, project)
})
