// What a user of the store loads: neither lmdb nor any server code. Followed through the sources'
// imports.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { expect, test } from 'vitest'

const packages = join(import.meta.dirname, '../../packages')

function importsOf(file: string): string[] {
  const source = readFileSync(file, 'utf8')
  const found: string[] = []
  for (const [, types, names, from] of source.matchAll(/^(?:import|export)\s+(type\s)?([^'";]*?from\s+)?'([^']+)'/gm)) {
    // A list of which every name is a type is erased too.
    const onlyTypes = /^\{([^}]*)\}/
      .exec(names ?? '')?.[1]
      ?.split(',')
      .every((n) => n.trim() === '' || /^\s*type\s/.test(n))
    if (types === undefined && onlyTypes !== true) found.push(from!)
  }
  return [...found, ...source.matchAll(/\bimport\('([^']+)'\)/g).map(([, from]) => from!)]
}

function loaded(entry: string): { files: Set<string>; modules: Set<string> } {
  const files = new Set<string>()
  const modules = new Set<string>()
  const visit = (file: string): void => {
    if (files.has(file)) return
    files.add(file)
    for (const from of importsOf(file)) {
      const own = /^@coppice\/([a-z]+)(?:\/([a-z]+))?$/.exec(from)
      if (from.startsWith('.')) visit(join(dirname(file), from))
      else if (own !== null) visit(join(packages, own[1]!, 'src', `${own[2] ?? 'index'}.ts`))
      else modules.add(from)
    }
  }
  visit(entry)
  return { files, modules }
}

test('the client entry imports neither lmdb nor server code', () => {
  const { files, modules } = loaded(join(packages, 'vkv/src/index.ts'))
  expect([...modules]).toContain('#ws')
  for (const name of ['lmdb', 'pino', 'msgpackr', 'commander']) expect([...modules]).not.toContain(name)
  const paths = [...files].map((file) => relative(packages, file))
  expect(paths.filter((path) => /server|^(replica|configsvc|sim|cli)\b/.test(path))).toEqual([])
  expect([...files].every((file) => existsSync(file))).toBe(true)
})

test('the server entry imports lmdb', () => {
  // The walk above sees what is there: the server's entry does load it.
  expect([...loaded(join(packages, 'vkv/src/server.ts')).modules]).toContain('lmdb')
})
