// The layers of the key-value store's core, as ARCHITECTURE.md lists them.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const CORE = fileURLToPath(new URL('../../../packages/vkv/src/core', import.meta.url))
/** The empty name stands for the files outside any directory. */
const LAYERS: Readonly<Record<string, number>> = { table: 0, wire: 1, store: 2, access: 2, native: 3, etcd: 3, '': 4 }

const directoryOf = (file: string): string => (file.includes(sep) ? file.split(sep)[0]! : '')

test('a file of the core imports only from its own directory and from lower layers', () => {
  const files = readdirSync(CORE, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'))
  const imports = files.flatMap((file) =>
    [...readFileSync(join(CORE, file), 'utf8').matchAll(/from '(\.[^']+)'/g)].map(
      ([, path]) => [file, join(dirname(file), path!)] as const,
    ),
  )
  const isAllowed = (from: string, to: string): boolean => from === to || LAYERS[from]! > LAYERS[to]!
  expect(imports.length).toBeGreaterThan(100)
  expect(imports.filter(([file, imported]) => !isAllowed(directoryOf(file), directoryOf(imported)))).toEqual([])
})
