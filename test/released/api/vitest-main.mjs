// Runs archived tests against today's built packages, and writes their results to DIRECTORY/results.json:
// `node test/released/api/vitest-main.mjs VERSION DIRECTORY [FILTER...]`. DIRECTORY must be new or empty. A filter is a
// part of the path of the files to run.
//
// Every package entry point resolves to today's build. Only private modules, and the constants and wire codecs of the
// `internal` entry points, come from the release's own build, so that today's can be moved, renamed or deleted.
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { startVitest } from 'vitest/node'
import { unpack, unpackPackages } from '../archive.mjs'

const [version, directory, ...filters] = process.argv.slice(2)
if (directory === undefined) throw new Error('usage: vitest-main.mjs VERSION DIRECTORY [FILTER...]')
mkdirSync(join(directory, 'tmp'), { recursive: true })
const scratch = realpathSync(directory)
const root = join(scratch, 'tests')
unpack(join(import.meta.dirname, '..', version, 'tests.json.gz'), root)
symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(root, 'node_modules'), 'junction')
// This directory is not above the tests, so no import reaches it except through the plugin.
const released = unpackPackages(join(scratch, 'release'), version)

const INTERNAL = '\0internal:'
const CONSTANT_OR_CODEC = /^([A-Z\d_]+$|encode|decode)/
const todays = createRequire(import.meta.url).resolve

const plugin = {
  name: 'released-imports',
  enforce: 'pre',
  resolveId(id) {
    if (id.startsWith('@coppice/')) return id.includes('/internal') ? INTERNAL + id : todays(id)
    const [, name, path] = /^[./]+\/packages\/([^/]+)\/src\/(.+)/.exec(id) ?? []
    return name && join(released, '@coppice', name, 'dist', path)
  },
  async load(id) {
    if (!id.startsWith(INTERNAL)) return undefined
    const entry = id.slice(INTERNAL.length)
    const old = createRequire(released).resolve(entry)
    const names = Object.keys(await import(pathToFileURL(old).href)).filter((name) => CONSTANT_OR_CODEC.test(name))
    return `export { ${names} } from ${JSON.stringify(old)}\nexport * from ${JSON.stringify(todays(entry))}`
  },
}

// The failed assertion of a property test is the cause of its error.
const withCauses = (errors) => errors.flatMap((error) => [error, ...withCauses(error.cause ? [error.cause] : [])])
const textOf = (errors) =>
  withCauses(errors)
    .flatMap(({ message, diff }) => [message, diff ?? []].flat())
    .join('\n')

/** An error outside a test, such as a failed import or hook, is reported as a failed test without a title. */
const reporter = {
  onTestRunEnd(modules, unhandled) {
    const outside = (file, errors) =>
      errors.map((error) => ({ file, title: '', state: 'failed', error: textOf([error]) }))
    const results = modules.flatMap((module) => {
      const file = relative(root, module.moduleId).split(/[\\/]/).slice(2).join('/')
      const tests = [...module.children.allTests()].map((test) => {
        const { state, errors = [] } = test.result()
        const lines = withCauses(errors).flatMap(({ stacks = [] }) =>
          stacks.filter((frame) => frame.file === module.moduleId),
        )
        return { file, title: test.fullName, state, line: lines[0]?.line, error: textOf(errors) }
      })
      return [...tests, ...[module, ...module.children.allSuites()].flatMap((suite) => outside(file, suite.errors()))]
    })
    writeFileSync(join(scratch, 'results.json'), JSON.stringify([...results, ...outside('', unhandled)]))
  },
}

await startVitest(
  'test',
  filters,
  {
    config: false,
    root,
    exclude: ['node_modules'],
    watch: false,
    // Without the results of an earlier run, the order of the files is always the same.
    cache: false,
    reporters: ['default', reporter],
    maxWorkers: 1,
    isolate: false,
    server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
    env: { TMPDIR: join(scratch, 'tmp') },
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 30_000 } },
  },
  { plugins: [plugin], cacheDir: join(scratch, 'cache') },
)
