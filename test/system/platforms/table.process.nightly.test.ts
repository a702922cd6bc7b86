// Runs the installed package on each platform in the table of docs/reference/platforms.md.
import { afterAll, beforeAll, test } from 'vitest'
import { ForeignProject } from '../support/foreign-project.ts'
import { platformNamed, PLATFORMS, runScenario } from '../support/platforms.ts'
import { INSTALL_MS, packed, runScript } from '../support/tarball.ts'

/** The row for arm64 alone needs about eight minutes of CPU time. */
const SLOW = { timeout: 2 * INSTALL_MS }
const MISSING = 'needs root, mmdebstrap, qemu-user-static and micromamba'
const projects = { x64: new ForeignProject(), arm64: new ForeignProject() }

beforeAll(async () => {
  const { tarball } = await packed()
  for (const [arch, project] of Object.entries(projects)) {
    project.write('package.json', '{}')
    await runScript(project, `npm install --ignore-scripts --cpu=${arch} '${tarball}'`)
  }
}, INSTALL_MS)
afterAll(() => Object.values(projects).forEach((project) => project.remove()))

test.for(PLATFORMS.map(({ name }) => name))('the package works on this platform: %s', SLOW, async (name, { skip }) => {
  const platform = platformNamed(name)
  const node = (await platform.install(platform)) ?? skip(MISSING)
  await runScenario(platform, node, projects[platform.arch ?? 'x64'])
})
