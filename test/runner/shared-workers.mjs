// Decides which integration files may run one after another in the same process. A new process needs seconds to load the
// sources, which is longer than most of these files run. hooks/reset-worker.ts keeps the files independent of each other.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'
import { isTestCode, usedBy } from './references.mjs'
import { testFiles } from './tiers.mjs'

/** The tests of the other folders measure their process, or test its limits. */
const FOLDERS = ['authority', 'clerk', 'cli', 'embedded', 'etcd-api', 'machine', 'mergeable', 'replica-shell', 'vkv']

/** Code with effects that outlast a file although its modules are reset. */
const CHANGES_PROCESS = [
  /\bvi\.(mock|doMock|useFakeTimers|setSystemTime|stub)/,
  /\bprocess\.(env\S* \S*= |chdir|umask|on\(|emit|exitCode|kill\(process)/,
  /\bglobalThis\.\w+ = |Object\.(assign|defineProperty)\((process|globalThis)/,
  /'node:(async_hooks|module|v8)'/,
]

const changesProcess = (file) => {
  const source = readFileSync(join(root, file), 'utf8')
  return CHANGES_PROCESS.some((pattern) => pattern.test(source))
}

/** The test files that change nothing in their process, neither themselves nor through a helper. */
export function filesThatShareWorkers() {
  const tests = testFiles(FOLDERS.map((folder) => `integration/${folder}`))
  return tests.filter((test) => ![...usedBy([test])].filter(isTestCode).some(changesProcess))
}
