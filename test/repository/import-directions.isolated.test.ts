// The lint rules that keep packages and tiers apart really fire: each forbidden import, and each
// banned name in a core.
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = join(dirname(fileURLToPath(import.meta.url)), '../..')

const FORBIDDEN: [file: string, imported: string][] = [
  ['protocol/src', 'node:fs'],
  ['protocol/src', '@coppice/runtime'],
  ['runtime/src', '@coppice/configsvc'],
  ['runtime/src', '@coppice/clerk'],
  ['configsvc/src/shell', '@coppice/replica'],
  ['configsvc/src/shell', '@coppice/monitoring'],
  ['configsvc/src/shell', '@coppice/dashboard'],
  ['replica/src/shell', '@coppice/monitoring'],
  ['replica/src/shell', '@coppice/dashboard'],
  ['replica/src/shell', '@coppice/clerk'],
  ['replica/src/shell', '@coppice/configsvc'],
  ['replica/src/shell', '@coppice/clerk/core'],
  ['clerk/src/shell', '@coppice/replica'],
  ['clerk/src/shell', '@coppice/configsvc'],
  ['clerk/src/shell', '@coppice/replica/server'],
  ['clerk/src/shell', '@coppice/runtime/server'],
  ['clerk/src/client', '@coppice/runtime'],
  ['clerk/src/client', '../shell/x.ts'],
  ['clerk/src/client', 'node:fs'],
  ['vkv/src/client', '@coppice/clerk'],
  ['vkv/src/client', '@coppice/replica'],
  ['vkv/src/shell', '@coppice/sim'],
  ['vkv/src/core', '@coppice/clerk/core'],
  ['embedded/src/shell', '@coppice/sim'],
  ['mergeable/src/types', 'node:fs'],
  ['mergeable/src/client', 'node:fs'],
  ['mergeable/src/client', '../shell/x.ts'],
  ['mergeable/src/shell', '@coppice/vkv'],
  ['replica/src/core', '@coppice/runtime'],
  ['replica/src/core', '../shell/x.ts'],
  ['replica/src/core', '../client/x.ts'],
  ['replica/src/core/journal', '../state/x.ts'],
  ['replica/src/core/journal', '../io.ts'],
  ['replica/src/core/state', '../options.ts'],
  ['replica/src/core/state', '../storage/x.ts'],
  ['replica/src/core/storage', '../services/x.ts'],
  ['replica/src/core/services', '../parts/x.ts'],
  ['replica/src/core/parts', '../node/x.ts'],
  ['replica/src/core/parts', 'node:fs'],
  ['configsvc/src/core', 'node:crypto'],
  ['sim/src', '@coppice/clerk'],
  ['sim/src', '@coppice/replica/server'],
  ['sim/src', 'node:fs'],
]
const ALLOWED: [file: string, imported: string][] = [
  ['runtime/src', '@coppice/protocol'],
  ['configsvc/src/shell', '@coppice/runtime/server'],
  ['replica/src/shell', '@coppice/runtime/server'],
  ['replica/src/core', '@coppice/protocol'],
  ['replica/src/core/parts', '../services/x.ts'],
  ['clerk/src/shell', '@coppice/runtime'],
  ['vkv/src/core', '@coppice/replica'],
  ['vkv/src/client', '@coppice/clerk/core'],
  ['vkv/src/shell', '@coppice/replica/server'],
  ['sim/src', '@coppice/clerk/core'],
  ['embedded/src/shell', '@coppice/replica/server'],
  ['mergeable/src/shell', '@coppice/runtime/lock'],
  ['vkv/src/core', '@coppice/mergeable/core'],
  ['sim/src', '@coppice/replica'],
  ['cli/src', '@coppice/sim'],
]
const BANNED_IN_CORES = [
  'export const now = Date.now()',
  'export const luck = Math.random()',
  'export const later = Promise.resolve()',
  'export async function f(): Promise<void> {}',
  'setTimeout(() => undefined, 1)',
  'export const bytes = Buffer.alloc(1)',
]

/** Lints one file per source in a tree like ours; answers for each whether it was refused. */
function refusals(sources: { dir: string; source: string }[]): boolean[] {
  const tree = mkdtempSync(join(tmpdir(), 'coppice-lint-'))
  try {
    copyFileSync(join(root, '.oxlintrc.json'), join(tree, '.oxlintrc.json'))
    sources.forEach(({ dir, source }, i) => {
      mkdirSync(join(tree, 'packages', dir), { recursive: true })
      writeFileSync(join(tree, 'packages', dir, `probe-${i}.ts`), `${source}\n`)
    })
    const oxlint = join(root, 'node_modules/oxlint/bin/oxlint')
    const { stdout } = spawnSync(process.execPath, [oxlint, '--format=unix'], { cwd: tree, encoding: 'utf8' })
    return sources.map((_, i) => stdout.includes(`probe-${i}.ts:`))
  } finally {
    rmSync(tree, { recursive: true })
  }
}

const importing = ([dir, imported]: [string, string]) => ({ dir, source: `import '${imported}'` })

test('forbidden imports are refused', () => {
  const refused = refusals(FORBIDDEN.map(importing))
  expect(FORBIDDEN.filter((_, i) => !refused[i])).toEqual([])
})

test('allowed imports pass', () => {
  const refused = refusals(ALLOWED.map(importing))
  expect(ALLOWED.filter((_, i) => refused[i])).toEqual([])
})

test('a package depends only on those before it in ARCHITECTURE.md', () => {
  const [, sentence] = /in this order: (`protocol`[^.]*)\./.exec(readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8'))!
  const order = sentence!.match(/[a-z-]+/g)!
  expect(order.toSorted()).toEqual(readdirSync(join(root, 'packages')))
  for (const [i, name] of order.entries()) {
    const { dependencies } = JSON.parse(readFileSync(join(root, 'packages', name, 'package.json'), 'utf8'))
    expect(
      order.slice(i).filter((later) => `@coppice/${later}` in dependencies),
      name,
    ).toEqual([])
  }
})

test('impure names are refused in cores', () => {
  const refused = refusals(BANNED_IN_CORES.map((source) => ({ dir: 'replica/src/core', source })))
  expect(BANNED_IN_CORES.filter((_, i) => !refused[i])).toEqual([])
})

test('timers that a test may fake are refused in the runtime and in shells', () => {
  const sources = [
    'setTimeout(() => undefined, 1)',
    'setImmediate(() => undefined)',
    'export const now = performance.now()',
  ]
  for (const dir of ['runtime/src', 'replica/src/shell', 'embedded/src/shell'])
    expect(refusals(sources.map((source) => ({ dir, source })))).toEqual([true, true, true])
  const taken = `import { setTimeout } from './timers.ts'\nsetTimeout(() => undefined, 1)`
  expect(refusals([{ dir: 'runtime/src', source: taken }])).toEqual([false])
})

test('private members of classes have private names', () => {
  const sources = readdirSync(join(root, 'packages'), { recursive: true, encoding: 'utf8' }).filter((file) =>
    /^[^/\\]+[/\\]src[/\\].*\.ts$/.test(file),
  )
  expect(sources.length).toBeGreaterThan(100)
  const worded = sources.filter((file) =>
    /^\s+private (?!constructor\()/m.test(readFileSync(join(root, 'packages', file), 'utf8')),
  )
  expect(worded).toEqual([])
})

/** What a file loads when it is imported, by itself and by the files that it names: those files, and packages. */
function loadedBy(entry: string): { files: Set<string>; packages: Set<string> } {
  const packages = new Set<string>()
  const files = new Set<string>()
  const follow = (file: string): void => {
    if (files.has(file)) return
    files.add(file)
    // `from '…'` ends an import or export; one of types alone is gone at run time.
    const imports = /^(?:import|export) (?!type |function )(?:[^;'=]*? from )?'([^']+)'/gm
    for (const [, imported] of readFileSync(file, 'utf8').matchAll(imports)) {
      if (imported!.startsWith('.')) follow(join(dirname(file), imported!))
      else if (!imported!.startsWith('node:')) packages.add(imported!)
    }
  }
  follow(entry)
  return { files, packages }
}

test('the client entry point of the runtime loads no server code', () => {
  const { files, packages } = loadedBy(join(root, 'packages/runtime/src/index.ts'))
  expect([...packages].sort()).toEqual(['#ws', '@coppice/protocol'])
  expect([...files].some((file) => /listener|lmdb|logger|server-wire/.test(file))).toBe(false)
})

test('the scripts that install load no package beforehand', () => {
  const installing = ['scripts', 'scripts/demo', 'bench', 'test/runner', 'test/soak']
    .flatMap((dir) => readdirSync(join(root, dir)).map((name) => `${dir}/${name}`))
    .filter(
      (name) =>
        name.endsWith('.mjs') &&
        /await (setup|build|sourceCommand|prepareRun)\(\)/.test(readFileSync(join(root, name), 'utf8')),
    )
  expect(installing).toContain('test/runner/main.mjs')
  const early = installing.flatMap((name) => [...loadedBy(join(root, name)).packages].map((it) => `${name}: ${it}`))
  expect(early).toEqual([])
})

test('the examples and the demos import only what users can install', () => {
  const examples = readdirSync(join(root, 'examples'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(m?js|ts)$/.test(file))
    .map((file) => join('examples', file))
  expect(examples.length).toBeGreaterThan(20)
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { exports: object }
  const isInternal = (name: string): boolean =>
    /^(@coppice\/|\.\.\/|#)/.test(name) || (/^coppice(\/|$)/.test(name) && !(name.replace('coppice', '.') in exports))
  const demos = ['scripts/bank.mjs', 'scripts/lock.mjs', 'scripts/demo/bank.mjs', 'scripts/demo/lock.mjs']
  const internal = [...examples, ...demos].flatMap((file) =>
    (readFileSync(join(root, file), 'utf8').match(/(?<=(?:from |import |import\()')[^']+/g) ?? [])
      .filter(isInternal)
      .map((name) => `${file}: ${name}`),
  )
  expect(internal).toEqual([])
})

test('all property tests use one seed', () => {
  const tests = join(root, 'test')
  const direct = readdirSync(tests, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && /^import .*'fast-check'$/m.test(readFileSync(join(tests, file), 'utf8')),
  )
  expect(direct).toEqual([join('kit', 'seeded-fast-check.ts')])
})
