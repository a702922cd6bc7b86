// Makes the files that the tests need of a released commit: `node test/released/make.mjs VERSION CLONE`. CLONE is a
// new clone at that commit, in which `npm ci` and `npm run build` have run. The directory
// test/released/VERSION must hold a write-data.mjs. A release's files are made once and never changed.
//
//   bundle.json.gz     its package, without the declarations and the copy in CommonJS
//   examples.json.gz   its directory examples/
//   chart.json.gz      its Helm chart, from 0.11.0 on
//   manual.json.gz     those of its READMEs and pages of docs/ that have programs
//   data.json.gz       a small data directory that its programs wrote (write-data.mjs)
//   surface.json       its documented exports, commands, flags and exit codes
//
// The archives are JSON, because a bare machine has zlib and may have no tar.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { COMMITS, pack, unpackPackages } from './archive.mjs'
import { commandsOf, documentedIn, missingFrom } from './surface.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const [version, clone] = process.argv.slice(2)
if (clone === undefined) throw new Error('usage: node test/released/make.mjs VERSION CLONE')
const target = join(root, 'test/released', version)

const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-'))
try {
  const built = resolve(clone)
  const sources = join(scratch, 'sources')
  mkdirSync(sources)
  const archive = execFileSync('git', ['archive', COMMITS[version]], { cwd: built, maxBuffer: 2 ** 30 })
  execFileSync('tar', ['x'], { cwd: sources, input: archive })
  pack(join(sources, 'examples'), /./, join(target, 'examples.json.gz'))
  pack(join(sources, 'deploy/helm/coppice'), /./, join(target, 'chart.json.gz'))
  // The code blocks of the API reference are declarations.
  const hasProgram = (path) =>
    /^(?!docs\/api\/).*\.md$/.test(path) && /^```(ts|js|cjs)$/m.test(readFileSync(join(sources, path), 'utf8'))
  pack(sources, { test: hasProgram }, join(target, 'manual.json.gz'))

  const unwanted = /\.d\.c?ts$|^dist\/(types\/|chunks\/.*\.cjs$|.*\/bundle\/cache\/)/
  const isWanted = (path) => /^(package\.json$|bin\/|dist\/)/.test(path) && !unwanted.test(path)
  pack(built, { test: isWanted }, join(target, 'bundle.json.gz'))

  const cli = createRequire(join(built, 'package.json')).resolve('@coppice/cli')
  const { buildProgram, EXIT } = await import(pathToFileURL(cli).href)
  const documented = documentedIn(join(built, 'docs/api'))
  // The reference lists classes that are exported as types only, and members that are not public.
  const untrue = new Set(missingFrom(built, documented))
  const exports = documented.filter((name) => !untrue.has(name))
  const surface = { exitCodes: EXIT, commands: commandsOf(buildProgram()), exports }
  writeFileSync(join(target, 'surface.json'), `${JSON.stringify(surface, undefined, 1)}\n`)

  const data = join(scratch, 'data')
  const project = join(scratch, 'project')
  unpackPackages(project, version, join(built, 'node_modules'))
  cpSync(target, join(project, 'writer'), { recursive: true })
  execFileSync(process.execPath, ['writer/write-data.mjs', data], { cwd: project, stdio: 'inherit' })
  // A server recreates its ballast, whose random bytes do not compress.
  pack(data, /^(?!.*(lock|log\/reserve)$)/, join(target, 'data.json.gz'))
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
