// Makes the files that the tests need of a released commit: `node test/released/make.mjs VERSION COMMIT`. The directory
// test/released/VERSION must hold a write-data.mjs. A release's files are made once and never changed.
//
//   packages.json.gz   its packages as they were built, without declarations and source maps
//   examples.json.gz   its directory examples/
//   manual.json.gz     those of its READMEs and pages of docs/ that have programs
//   data.json.gz       a small data directory that its programs wrote (write-data.mjs)
//   surface.json       its documented exports, commands, flags and exit codes
//
// The archives are JSON, because a bare machine has zlib and may have no tar.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { pack } from './archive.mjs'
import { commandsOf, documentedIn, missingFrom } from './surface.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const [version, commit] = process.argv.slice(2)
if (commit === undefined) throw new Error('usage: node test/released/make.mjs VERSION COMMIT')
const target = join(root, 'test/released', version)

const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-'))
try {
  const built = join(scratch, 'built')
  mkdirSync(built)
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 2 ** 30 })
  execFileSync('tar', ['x'], { cwd: built, input: archive })
  pack(join(built, 'examples'), /./, join(target, 'examples.json.gz'))
  // The code blocks of the API reference are declarations.
  const hasProgram = (path) =>
    /^(?!docs\/api\/).*\.md$/.test(path) && /^```(ts|js|cjs)$/m.test(readFileSync(join(built, path), 'utf8'))
  pack(built, { test: hasProgram }, join(target, 'manual.json.gz'))

  const modules = join(root, 'node_modules')
  // The links to the workspaces are relative, so they lead to the release's own packages.
  cpSync(modules, join(built, 'node_modules'), {
    recursive: true,
    verbatimSymlinks: true,
    filter: (source) => source !== join(modules, '.cache'),
  })
  execFileSync(process.execPath, [join(modules, 'typescript/bin/tsc'), '-b'], { cwd: built, stdio: 'inherit' })
  const wanted = /^[a-z-]+\/((bin\/)?package\.json|README\.md|bin\/[a-z]+\.js|dist\/.*\.js|page\/.*)$/
  pack(join(built, 'packages'), wanted, join(target, 'packages.json.gz'))

  const { buildProgram, EXIT } = await import(pathToFileURL(join(built, 'packages/cli/dist/index.js')).href)
  const documented = documentedIn(join(built, 'docs/api'))
  // The reference lists classes that are exported as types only, and members that are not public.
  const untrue = new Set(missingFrom(built, documented))
  const exports = documented.filter((name) => !untrue.has(name))
  const surface = { exitCodes: EXIT, commands: commandsOf(buildProgram()), exports }
  writeFileSync(join(target, 'surface.json'), `${JSON.stringify(surface, undefined, 1)}\n`)

  const data = join(scratch, 'data')
  cpSync(target, join(built, 'writer'), { recursive: true })
  execFileSync(process.execPath, ['writer/write-data.mjs', data], { cwd: built, stdio: 'inherit' })
  // A server recreates its ballast, whose random bytes do not compress.
  pack(data, /^(?!.*(lock|log\/reserve)$)/, join(target, 'data.json.gz'))
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
