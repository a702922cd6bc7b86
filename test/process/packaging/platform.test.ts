// One row of the table of platforms, whose Node and libuv differ from those of CI. The nightly tier runs all rows.
import { onTestFinished, test } from 'vitest'
import { ForeignProject } from '../support/foreign-project.js'
import { platformNamed, runScenario } from '../support/platforms.js'
import { INSTALL_MS } from '../support/tarball.js'
import { unpackTodaysPackage } from '../support/unpacked-package.js'

test('the package works on Node 22.12 with libuv 1.49', { timeout: INSTALL_MS }, async ({ skip }) => {
  const platform = platformNamed('Node 22.12')
  const node = (await platform.install(platform)) ?? skip('needs micromamba')
  const project = new ForeignProject()
  onTestFinished(() => project.remove())
  await unpackTodaysPackage(project.dir)
  await runScenario(platform, node, project)
})
