// npm run bench -- scoreboard: six benchmarks on this build, the last release and etcd. It prints all three, and marks each row
// that is more than a fifth behind. After each part, it writes that part's table into docs/reference/performance.md. Once all parts
// have results, it also writes the summary in README.md.
// The scoreboard needs Linux, root, etcd, etcdctl, redis-server, cc, ip and ss. If a part fails, it runs the others and exits with 1.
//
//   --size full        about 50 minutes and 30 GiB of disk; quick takes about 10, and tiny only checks that all parts work
//   --parts zones,reads,large,fleet,peers,queue   the other parts keep their results; none only writes the pages again
//   --runs N           the runs of each row, instead of the number that the size has
//   --release DIR      a built clone of the last release (default: builds it from this repository's history)
//   --out DIR          keeps the figures of all runs as PART.json (default: bench-results/scoreboard)
//   --pages DIR        the folder with README.md and docs (default: this clone; a tiny run then writes nothing)
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { COMMITS, RELEASES } from '../../../test/released/archive.mjs'
import { commandOf, ROOT } from '../harness/builds.ts'
import { machine } from '../base/machine.ts'
import { namesOf, note, numberOf, optionsOf, runTool, tempDir, UsageError } from '../base/tool.ts'
import { checkOut, commitOf } from '../compare/checkout.ts'
import { tableOf } from '../base/results.mjs'
import { isInstalled, stop } from '../harness/kit.ts'
import { withSummary, withTables } from './pages.mjs'
import { PARTS, SIZES } from './parts.mjs'

const NAMES = Object.keys(PARTS)

await runTool(async (atEnd) => {
  const defaults = { size: 'full', parts: NAMES.join(), runs: '', release: '', out: '', pages: '' }
  const options = optionsOf('See npm run bench -- scoreboard --help.', defaults)
  const [size] = namesOf('size', options.size, SIZES)
  const out = options.out || (size === 'tiny' ? tempDir(atEnd) : join(ROOT, 'bench-results/scoreboard'))
  const pages = options.pages || (size === 'tiny' ? undefined : ROOT)
  if (options.parts === 'none') return writePages(pages, out)
  const names = namesOf('parts', options.parts, NAMES)
  if (!isInstalled('etcd') || !isInstalled('etcdctl')) throw new UsageError('etcd and etcdctl must be on the PATH')
  const release = options.release === '' ? buildLastRelease(tempDir(atEnd)) : resolve(options.release)
  if (!existsSync(commandOf(release))) throw new UsageError(`--release: ${release} is no built clone`)
  const setting = describeSetting()
  mkdirSync(out, { recursive: true })
  const interrupted = new AbortController()
  for (const name of names) {
    if (interrupted.signal.aborted) return
    const { always, [size]: sized, resultsOf = (results) => results } = PARTS[name]
    const line = [name, always, withRuns(sized, options.runs)].filter(Boolean).join(' ')
    note(`\n${line}`)
    try {
      const results = resultsOf(await runPart(atEnd, interrupted, [...line.split(' '), '--release', release]))
      const board = { command: `npm run bench -- ${line} --release DIR`, setting, results }
      writeFileSync(join(out, `${name}.json`), JSON.stringify(board))
      console.log(`${board.command}, with ${setting}:\n\n${tableOf(PARTS[name].title, results)}\n`)
      writePages(pages, out)
    } catch (error) {
      note(`the part ${name} has failed: ${error.message}`)
      process.exitCode = 1
    }
  }
})

function withRuns(args, runs) {
  if (runs === '') return args
  const flag = `--runs ${numberOf('runs', runs)}`
  return args.includes('--runs') ? args.replace(/--runs \d+/, flag) : `${args} ${flag}`
}

/** Resolves with the benchmark's JSON, which it also prints if only some of its runs have failed. */
async function runPart(atEnd, interrupted, [name, ...args]) {
  const script = ['main.mjs', 'main.ts'].map((file) => join(ROOT, 'bench/src', name, file)).find(existsSync)
  // In a session of its own, the benchmark gets Ctrl-C only once, and so has the time to stop its servers.
  const options = { stdio: ['ignore', 'pipe', 'inherit'], detached: true }
  const child = spawn(process.execPath, [script, ...args, '-o', 'json'], options)
  atEnd(() => {
    interrupted.abort()
    return stop(child)
  })
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'exit')])
  if (output === '') throw new Error(`it has ended with ${signal ?? code}, and without results`)
  if (code !== 0) process.exitCode = 1
  return JSON.parse(output)
}

function writePages(pages, out) {
  if (pages === undefined) return
  const measured = NAMES.filter((name) => existsSync(join(out, `${name}.json`)))
  if (measured.length === 0) throw new UsageError(`${out} has no results`)
  const boards = Object.fromEntries(measured.map((name) => [name, readJson(join(out, `${name}.json`))]))
  const rewrite = (path, change) => writeFileSync(path, change(readFileSync(path, 'utf8'), boards))
  rewrite(join(pages, 'docs/reference/performance.md'), withTables)
  // The summary has rows of several parts, and counts the rows of all.
  if (measured.length === NAMES.length) rewrite(join(pages, 'README.md'), withSummary)
}

function buildLastRelease(parent) {
  const dir = join(parent, 'release')
  checkOut(commitOf(COMMITS[RELEASES.at(-1)]), dir)
  return dir
}

function describeSetting() {
  const { version } = readJson(join(ROOT, 'package.json'))
  const [etcd] = /\d+\.\d+\.\d+/.exec(execFileSync('etcd', ['--version'], { encoding: 'utf8' }))
  const { cores, cpu, node } = machine()
  return `Coppice ${version}, etcd ${etcd} and Node ${node} on ${cores} cores (${cpu})`
}

function readJson(path) {
  return JSON.parse(readFileSync(path, 'utf8'))
}
