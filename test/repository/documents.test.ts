// What the documents say is there: the files and headings that pages link to, and every rule of the protocol that the
// code cites.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = join(dirname(fileURLToPath(import.meta.url)), '../..')
const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const under = (dir: string, end: string): string[] =>
  readdirSync(join(root, dir), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith(end) && !/(^|[/\\])(node_modules|dist)[/\\]/.test(file))
    .map((file) => `${dir}/${file.replaceAll('\\', '/')}`)

const documents = [
  ...readdirSync(root).filter((file) => file.endsWith('.md')),
  ...['docs', 'packages', 'adapters', 'examples', 'test', 'bench', 'scripts'].flatMap((dir) => under(dir, '.md')),
]
const sources = under('packages', '.ts').filter((file) => file.includes('/src/'))

const anchorsByDocument = new Map<string, string[]>()

/**
 * The anchors that a page's headings get: letters, digits, hyphens, one hyphen for each space, and
 * a number from the second alike on.
 */
function anchorsOf(document: string): string[] {
  const known = anchorsByDocument.get(document)
  if (known !== undefined) return known
  const headings = read(document)
    .replace(/^```[^]*?^```/gm, '')
    .matchAll(/^#+ (.+)$/gm)
  const times = new Map<string, number>()
  const anchors = [...headings].map(([, heading]) => {
    const anchor = heading!
      .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- _]/gu, '')
      .replaceAll(' ', '-')
    const before = times.get(anchor) ?? 0
    times.set(anchor, before + 1)
    return before === 0 ? anchor : `${anchor}-${before}`
  })
  anchorsByDocument.set(document, anchors)
  return anchors
}

test('links lead to existing files and headings', () => {
  const broken = documents.flatMap((document) =>
    [...read(document).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)]
      .filter(([, file, anchor]) => {
        const target = file === '' ? document : join(dirname(document), file!)
        if (!existsSync(join(root, target))) return true
        return anchor !== undefined && target.endsWith('.md') && !anchorsOf(target).includes(anchor)
      })
      .map(([link]) => `${document}: ${link}`),
  )
  expect(broken).toEqual([])
})

test.each([
  ['ARCHITECTURE.md', 20],
  ['docs/grove.md', 10],
])('every source that %s names exists', (document, atLeast) => {
  const named = [...read(document).matchAll(/`([a-z]+\/src\/[^`]+\.ts)`/g)].map(([, file]) => file!)
  expect(named.length).toBeGreaterThan(atLeast)
  expect(named.filter((file) => !existsSync(join(root, 'packages', file)))).toEqual([])
})

test('the code cites exactly the rules of the protocol', () => {
  const protocol = read('docs/internals/protocol.md')
  const rules = [...protocol.matchAll(/^(?:- )?\*\*([A-Z]\d+)\*\*/gm)].map(([, rule]) => rule!)
  const sections = [...protocol.matchAll(/^#+ (\d(?:\.\d)?) /gm)].map(([, section]) => section!)
  expect(rules.length).toBeGreaterThan(35)
  // The tests' kit checks the invariants of progress.
  const code = [...sources, 'test/simulation/kit/progress.ts'].map(read).join('\n')
  const cited = new Set([
    ...[...code.matchAll(/\b([APMLCRDIOSHGFQ]\d{1,2}|V[1-7]|(?<=rule )K\d)\b/g)].map(([, rule]) => rule!),
    ...[...code.matchAll(/PROTOCOL (\d(?:\.\d)?)/g)].map(([, section]) => section!),
    // Some invariants are checked only by the simulator's scenarios.
    ...['test/simulation/directed', 'test/simulation/kit']
      .flatMap((dir) => under(dir, '.ts'))
      .flatMap((file) => read(file).match(/\bI\d{1,2}\b/g) ?? []),
  ])
  expect([...cited].filter((name) => !rules.includes(name) && !sections.includes(name))).toEqual([])
  expect(rules.filter((rule) => !cited.has(rule))).toEqual([])
  expect(code.match(/\b(?:PRODUCT|DECISIONS)\b/g)).toBeNull()
})

test('the index of the protocol lists the rules of each section', () => {
  const [index, ...sections] = read('docs/internals/protocol.md').split(/^## (?=\d)/m)
  const listed = [...index!.matchAll(/^\| \[\d.*?\|(.*?)\|/gm)].map(([, cell]) =>
    [...cell!.matchAll(/([A-Z])(\d+)(?:–[A-Z](\d+))?/g)].flatMap(([, letter, first, last = first]) =>
      Array.from({ length: Number(last) - Number(first) + 1 }, (_, i) => `${letter}${Number(first) + i}`),
    ),
  )
  const stated = sections.map((text) => [...text.matchAll(/^(?:- )?\*\*([A-Z]\d+)\*\*/gm)].map(([, rule]) => rule!))
  expect(listed.map((rules) => rules.sort())).toEqual(stated.map((rules) => rules.sort()))
})

test('each version in the changelog but the first begins with the steps of an upgrade', () => {
  const versions = read('CHANGELOG.md').split(/^## /m).slice(1, -1)
  expect(versions.filter((text) => !/^.*\n\n### Upgrading\n/.test(text)).map((text) => text.split('\n')[0])).toEqual([])
})

test('the table of settings has every environment variable of Coppice', () => {
  const quoted = sources.flatMap((file) => read(file).match(/(?<=')COPPICE_\w+(?=')/g) ?? [])
  const [schema] = /^const settingsSchema[^]*?^\}/m.exec(read('packages/cli/src/base/settings.ts'))!
  const derived = schema
    .match(/(?<=^ {2})\w+/gm)!
    .map((field) => `COPPICE_${field.replace(/[A-Z]/g, '_$&').toUpperCase()}`)
  const page = read('docs/reference/settings.md')
  expect([...quoted, ...derived].filter((name) => !page.includes(`\`${name}\``))).toEqual([])
})

test("the manual's index leads to every page, directly or through the index of its folder", () => {
  const linksOf = (page: string): string[] =>
    [...read(page).matchAll(/\]\(([^)#\s]+\.md)/g)].map(([, file]) => join(dirname(page), file!))
  const direct = linksOf('docs/README.md')
  const indexes = direct.filter((page) => /^docs\b.+\bREADME\.md$/.test(page))
  const reached = new Set(['docs/README.md', ...direct, ...indexes.flatMap(linksOf)].map((page) => join(page)))
  expect(under('docs', '.md').filter((page) => !reached.has(join(page)))).toEqual([])
})
