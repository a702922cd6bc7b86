// One row of the table of platforms, whose Node differs from that of CI. The nightly tier runs all rows.
import { onTestFinished, test } from 'vitest'
import { ForeignProject } from '../support/foreign-project.js'
import { platformNamed, runScenario } from '../support/platforms.js'
import { INSTALL_MS } from '../support/tarball.js'
import { unpackTodaysPackage } from '../support/unpacked-package.js'

test('the package works on the oldest Node 26', { timeout: INSTALL_MS }, async () => {
  const platform = platformNamed('The oldest Node 26')
  const node = (await platform.install(platform))!
  const project = new ForeignProject()
  onTestFinished(() => project.remove())
  await unpackTodaysPackage(project.dir)
  await runScenario(platform, node, project)
})
