// The releases that the nightly tier tests the adapters with.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { adapterDirs } from '../../scripts/package/entries.mjs'
import { manifestOf, root } from '../../scripts/package/files.mjs'
import { newestReleases } from '../../scripts/setup-adapters.mjs'

test('the highest pin gets the peer range, another plain one its major version, and an old alias stays', () => {
  const pins = { a: '5.6.0', 'a-10': 'npm:a@10.0.0', 'a-oldest': 'npm:a@5.2.2', '@b/c': '1.0.0', d: '0.5.2' }
  const releases = newestReleases(pins, { a: '^5.2.2 || ^10.0.0', '@b/c': '>=1 <3' })
  expect(releases.sort()).toEqual(['@b/c@>=1 <3', 'a-10@npm:a@^5.2.2 || ^10.0.0', 'a@^5.6.0', 'd@^0.5.2'])
})

test("each adapter's libraries are installed with their whole peer range", () => {
  const { peerDependencies } = manifestOf(root)
  const releases = newestReleases(manifestOf(join(root, 'adapters')).devDependencies, peerDependencies)
  const specs = releases.map((release: string) => release.replace(/^.+@npm:/, ''))
  for (const dir of adapterDirs())
    for (const library of Object.keys(manifestOf(dir).peerDependencies))
      expect(specs).toContain(`${library}@${peerDependencies[library]}`)
})
