#!/usr/bin/env node
// Generates the API reference (docs/api) from the docstrings in the packages' declarations. It shows each export
// under the path by which users import it.
//
//   node scripts/api-docs.mjs            writes docs/api
//   node scripts/api-docs.mjs --check    writes nothing
//
// With --check, the exit code is 1 if a page is out of date, if an export has no docstring, or if one for applications
// mentions a type of ours that no entry point exports.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { format, resolveConfig } from 'prettier'
import { Declarations } from './api/declarations.mjs'
import { codeOf, docOf, kindOf, referencesOf } from './api/describe.mjs'
import { declarationFileOf, declareSources, sourceFileOf } from './package/declare.mjs'
import { entryPoints, workspaceDirs } from './package/entries.mjs'
import { manifestOf, root } from './package/files.mjs'

const OUT = join(root, 'docs', 'api')
/** The packages that applications use, in the order of the overview. They document what they export from the others. */
const MAIN_PACKAGES = ['vkv', 'machine', 'mergeable', 'embedded', 'simulate', 'server']
/**
 * The reference of `coppice` begins with these exports. Those that only adapt a portable class to Node's signals are
 * shown below that class, which has most of their members.
 */
const FIRST = new Map([
  ['Db', 'PortableDb'],
  ['Kv', undefined],
  ['Lock', 'HeldLock'],
  ['Queue', 'PortableQueue'],
])
const GENERATED = '<!-- Written by scripts/api-docs.mjs from the docstrings: npm run docs:api -->'
const KINDS = [
  ['function', 'Functions'],
  ['class', 'Classes'],
  ['type', 'Types'],
  ['constant', 'Constants'],
]

declareSources()
const declarations = new Declarations()
const documented = workspaceDirs()
  .map((dir) => {
    const own = entryPoints().filter((entry) => !entry.isAdapter && packageOf(entry) === basename(dir))
    const entries = own.map(({ specifier, list }) => ({ specifier, file: declarationFileOf(list), source: list }))
    const { description } = manifestOf(dir)
    return { description, page: `${basename(dir)}.md`, rank: MAIN_PACKAGES.indexOf(basename(dir)), entries }
  })
  .filter(({ entries }) => entries.length > 0)
const mainPackages = documented.filter(({ rank }) => rank >= 0).sort((a, b) => a.rank - b.rank)
const otherPackages = documented.filter(({ rank }) => rank < 0)
const packages = [...mainPackages, ...otherPackages]
const { places, problems } = placesOfAll()
const pages = new Map()
for (const each of packages) pages.set(each.page, await formatted(pageOf(each)))
pages.set('README.md', await formatted(overview()))
finish(process.argv.includes('--check'))

/**
 * Maps each declaration to the page that documents it: the first entry point that exports it, preferably of a main
 * package, and then of its own package.
 */
function placesOfAll() {
  const places = new Map()
  const problems = []
  for (const group of [mainPackages, otherPackages]) {
    for (const own of [true, false]) {
      for (const { page, entries } of group) {
        for (const { specifier, file } of entries) {
          for (const [name, found] of declarations.exportsOf(file)) {
            if (found === undefined) problems.push(`${specifier}: ${name} is declared nowhere`)
            else if (!places.has(keyOf(found)) && isOf(page, found.file) === own)
              places.set(keyOf(found), { page, specifier, name })
          }
        }
      }
    }
  }
  // Headings that differ only in case get numbered anchors, in their order on the page.
  for (const { entries } of packages) {
    const taken = new Map()
    for (const [name, found, base] of entries.flatMap((entry) => sectionsOf(entry, places).flat())) {
      const slug = name.toLowerCase()
      const count = taken.get(slug) ?? 0
      taken.set(slug, count + 1)
      places.get(keyOf(found)).anchor ??= count === 0 ? slug : `${slug}-${count}`
      if (base !== undefined) places.get(keyOf(base)).anchor = places.get(keyOf(found)).anchor
    }
  }
  return { places, problems }
}

/** The exports of an entry point, as a list for each title of KINDS. */
function exportsByKind({ file }) {
  const all = [...declarations.exportsOf(file)].filter(([, found]) => found !== undefined)
  return KINDS.map(([kind, title]) => [title, all.filter(([, found]) => kindOf(found) === kind)])
}

/** The exports that have their section below this entry point: the first ones with their base classes, and the others. */
function sectionsOf(entry, places) {
  const isHere = ([, found]) => places.get(keyOf(found)).specifier === entry.specifier
  const all = exportsByKind(entry).flatMap(([, some]) => some.filter(isHere))
  if (entry.specifier !== 'coppice') return [[], all]
  const byName = new Map(all)
  const first = [...FIRST].map(([name, base]) => [name, byName.get(name), byName.get(base)])
  return [first, all.filter(([name]) => ![...FIRST].flat().includes(name))]
}

/** The package on whose page an entry point is: the one that its path names, or else the one that has its module. */
function packageOf({ specifier, dir }) {
  const [, named] = specifier.split('/')
  return workspaceDirs().some((each) => basename(each) === named) ? named : basename(dir)
}

function keyOf({ file, name }) {
  return `${file}#${name}`
}
function isOf(page, file) {
  return sourceFileOf(file).startsWith(join(root, 'packages', page.slice(0, -3), 'src'))
}

function pageOf({ description, page, entries }) {
  const parts = [`# ${entries[0].specifier}`, GENERATED, description]
  for (const entry of entries) {
    parts.push(`## ${entry.specifier}`, headOf(entry.source))
    const [first, others] = sectionsOf(entry, places).map((some) =>
      some.map((each) => sectionOf(entry.specifier, page, ...each)),
    )
    if (first.length > 0) parts.push(...first, '### All exports')
    for (const [title, some] of exportsByKind(entry)) {
      if (some.length > 0)
        parts.push(`${title}: ${some.map(([shown, found]) => linkTo(found, page, shown)).join(', ')}`)
    }
    parts.push(...others)
  }
  return parts.join('\n\n')
}

function sectionOf(specifier, page, shown, found, base) {
  const own = descriptionOf(specifier, shown, found, page)
  if (base === undefined) return `### ${shown}\n\n${own}`
  const baseName = FIRST.get(shown)
  const link = `That class is exported as \`${baseName}\`. On Node, it has the following form.`
  return [`### ${shown}`, descriptionOf(specifier, baseName, base, page), link, own].join('\n\n')
}

function descriptionOf(specifier, shown, found, page) {
  const module = declarations.textOf(found.file)
  const doc = docOf(found, module) ?? docOfPair(found, module)
  if (doc === undefined) problems.push(`${specifier}: ${shown} has no docstring (${sourceOf(found.file)})`)
  const code = []
  const mentioned = new Map()
  // Types from the same file that no entry point exports are shown with the declaration.
  const shownHere = new Set()
  const show = (each) => {
    shownHere.add(keyOf(each))
    code.push(codeOf(each, declarations.textOf(each.file), declarations.sourceOf(each.file)))
    for (const name of referencesOf(each, declarations.textOf(each.file))) {
      const other = declarations.lookUp(each.file, name)
      if (other === undefined || shownHere.has(keyOf(other))) continue
      if (places.has(keyOf(other))) mentioned.set(name, linkTo(other, page, name))
      else if (other.file === found.file) show(other)
      // The lower layers have members for Coppice's own parts.
      else if (mainPackages.some((each) => each.page === page))
        problems.push(`${specifier}: ${shown} mentions ${name} (${sourceOf(other.file)}), which no entry exports`)
    }
  }
  show(found)
  const parts = [doc ?? '', '```ts\n' + code.join('\n\n') + '\n```']
  if (mentioned.size > 0) parts.push(`Mentions ${[...mentioned.values()].join(', ')}.`)
  return parts.join('\n\n')
}

// A schema and the type that it describes share a docstring.
function docOfPair({ file, name }, module) {
  const isSchema = name.endsWith('Schema')
  const other = isSchema ? name[0].toUpperCase() + name.slice(1, -6) : `${name[0].toLowerCase()}${name.slice(1)}Schema`
  const pair = declarations.lookUp(file, other)
  const doc = pair && docOf(pair, module)
  return doc && isSchema ? `The zod schema of \`${other}\`: ${doc[0].toLowerCase()}${doc.slice(1)}` : doc
}

function linkTo(found, page, shown) {
  const place = places.get(keyOf(found))
  return `[\`${shown}\`](${place.page === page ? '' : place.page}#${place.anchor})`
}

// The summary of an entry point, from the first sentence of its source.
function headOf(source) {
  const summary = /^\/\/ ((?:.*\n\/\/ )*?.*\.)$/m.exec(readFileSync(source, 'utf8'))
  if (summary?.index !== 0) problems.push(`${relative(root, source)} does not begin with what it is for`)
  return summary?.[1].replaceAll('\n// ', '\n') ?? ''
}

function sourceOf(file) {
  return relative(root, sourceFileOf(file))
}

function overview() {
  const rowOf = ({ description, page, entries }) =>
    `| ${entries.map(({ specifier }) => `[\`${specifier}\`](${page})`).join(', ')} | ${description} |`
  const tableOf = (some) => ['| import | contents |', '| --- | --- |', ...some.map(rowOf)].join('\n')
  return [
    '# API reference',
    GENERATED,
    `Most programs use ${[...FIRST.keys()].map((name) => `[\`${name}\`](vkv.md#${name.toLowerCase()})`).join(', ')}.`,
    tableOf(mainPackages),
    'Each [adapter](../guide/adapters/README.md) has a page of its own.',
    '## Lower layers',
    'These are for administration from a program, and for hosting a state machine that implements the raw interface.',
    tableOf(otherPackages),
  ].join('\n\n')
}

async function formatted(markdown) {
  return format(markdown, { ...(await resolveConfig(join(OUT, 'page.md'))), parser: 'markdown' })
}

function finish(check) {
  const present = existsSync(OUT) ? readdirSync(OUT) : []
  for (const [page, text] of pages) {
    if (check && (!present.includes(page) || readFileSync(join(OUT, page), 'utf8') !== text))
      problems.push(`docs/api/${page} is out of date: npm run docs:api`)
  }
  for (const page of present.filter((name) => !pages.has(name))) {
    if (check) problems.push(`docs/api/${page} is of no package any more: npm run docs:api`)
    else rmSync(join(OUT, page))
  }
  if (!check) {
    mkdirSync(OUT, { recursive: true })
    for (const [page, text] of pages) writeFileSync(join(OUT, page), text)
  }
  for (const problem of problems) process.stderr.write(`${problem}\n`)
  if (problems.length > 0) process.exitCode = 1
}
