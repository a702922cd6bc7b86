// The linter's rule against cycles ignores imports of types.
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const CORE = new URL('../../../packages/machine/src/core/', import.meta.url)

test("the machine's core has no cycle of imports, not even of types", () => {
  const checked = new Set<string>()
  let imports = 0
  const visit = (file: URL, importers: readonly string[]): void => {
    expect(importers, importers.join(' → ')).not.toContain(file.href)
    if (importers.length > 0) imports++
    if (checked.has(file.href)) return
    checked.add(file.href)
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/from '(\..*)\.ts'/g))
      visit(new URL(`${path}.ts`, file), [...importers, file.href])
  }
  for (const name of readdirSync(CORE, { recursive: true, encoding: 'utf8' }))
    if (name.endsWith('.ts')) visit(new URL(name, CORE), [])
  expect(checked.size).toBeGreaterThan(40)
  expect(imports).toBeGreaterThan(100)
})
