// Decides which of a release's test files test the public API. The rule looks at their source, never at their results.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** For each folder of tests, the text by which a file shows that it calls the product as an application does. */
const AREAS = {
  // The other files of this folder apply encoded operations to the server's state machine.
  vkv: /\.client\(\)|startEmbedded|fake-cluster/,
  embedded: /'@coppice\/embedded'/,
  machine: /'@coppice\/(machine|embedded|simulate)'/,
  mergeable: /'@coppice\/mergeable(\/core)?'/,
  clerk: /fake-cluster/,
}

/**
 * The private modules that a selected file may import, and which it gets from its own release. Tests build requests
 * with the first two kinds. A module of the last kind has one test in a file of public tests, and that one test says
 * nothing about today's code.
 */
const ALLOWED_PRIVATE = [/\/core\/wire[./]/, /\/received-calls\.ts$/, /\/(same-value|timers)\.ts$/]

const IMPORT = /^(?:import|export) (?!type )(?:[^'=]*? from )?'(\.[^']+)'/gm
const DATA_FILE = /(?:new URL\(|import\.meta\.dirname, )'(\.[^']+\.\w+)'/g

/**
 * Returns the paths of the selected tests below `root` with the files that they import or read, and the reason for
 * each test file that is left out.
 */
export function select(root) {
  const sourceOf = (path) => readFileSync(join(root, path), 'utf8')
  const referencesOf = (path, pattern) =>
    [...sourceOf(path).matchAll(pattern)]
      .map(([, relative]) => posix.join(path, '..', relative))
      .map((target) => (existsSync(join(root, target)) ? target : target.replace(/\.js$/, '.ts')))

  const files = new Set()
  const omitted = new Map()
  for (const test of readdirSync(join(root, 'test'), { recursive: true }).map((path) => `test/${path}`)) {
    const callsApi = AREAS[/^test\/(?:unit|slow-unit|integration)\/(\w+)\/.*\.test\.ts$/.exec(test)?.[1]]
    if (callsApi === undefined) continue
    const modules = new Set([test])
    for (const path of modules) if (isTestCode(path)) for (const each of referencesOf(path, IMPORT)) modules.add(each)
    const forbidden = [...modules].find((path) => !isTestCode(path) && !ALLOWED_PRIVATE.some((each) => each.test(path)))
    if (!callsApi.test(sourceOf(test))) omitted.set(test, 'does not call the public API')
    else if (forbidden !== undefined) omitted.set(test, `imports ${forbidden}`)
    else for (const path of [...[...modules].filter(isTestCode), ...referencesOf(test, DATA_FILE)]) files.add(path)
  }
  return { files, omitted }
}

/** test/released does not count, because it holds the product's older releases. */
const isTestCode = (path) => /^test\/(?!released\/)/.test(path)
