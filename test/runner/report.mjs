// Adds up the results of several vitest runs, and names the failures and the slowest files.
import { relative } from 'node:path'
import { root } from '../../scripts/setup.mjs'

const SLOWEST = 20
/** The summary repeats this much of a failure's message, because the end of the output is often all that is kept. */
const MESSAGE_CHARS = 1_500

export class TestReport {
  passed = 0
  #skipped = 0
  #failures = []
  #durations = []
  #skipsFail

  constructor({ skipsFail }) {
    this.#skipsFail = skipsFail
  }

  get failed() {
    return this.#failures.length
  }

  fail(what, message = '') {
    const [withoutStack] = message.split(/\n\s+at /)
    this.#failures.push([what, ...withoutStack.slice(0, MESSAGE_CHARS).split('\n').filter(Boolean)].join('\n    '))
  }

  skip(what) {
    if (this.#skipsFail) this.fail(`${what} (skipped)`)
    else this.#skipped++
  }

  /**
   * `files` are the `testResults` of vitest's JSON report, and `ok` says whether vitest succeeded. `cpuTimes` has the
   * CPU seconds of each file.
   */
  add(stage, { files, ok }, cpuTimes = new Map()) {
    const failedBeforeStage = this.failed
    for (const { name, startTime, endTime, assertionResults, status: fileStatus, message } of files) {
      const file = relative(root, name)
      this.#durations.push({ file, tests: assertionResults.length, ms: endTime - startTime, cpu: cpuTimes.get(name) })
      const failedBefore = this.failed
      for (const { status, fullName, failureMessages } of assertionResults) {
        if (status === 'passed') this.passed++
        else if (status === 'failed') this.fail(`${file}: ${fullName}`, failureMessages?.[0])
        // A file that has failed skips its remaining tests, which are no further failures.
        else if (fileStatus === 'failed') this.#skipped++
        else this.skip(`${file}: ${fullName}`)
      }
      // The tests after a failed hook are only skipped, and the reason is in the file's message.
      if (fileStatus === 'failed' && (message || this.failed === failedBefore))
        this.fail(`${file}: an error outside of its tests`, message)
    }
    if (!ok && this.failed === failedBeforeStage) this.fail(`${stage}: an error outside of any test`)
  }

  /** One row of tab-separated values for each file. */
  table() {
    const rows = this.#durations.map(({ file, tests, ms, cpu }) => [
      file,
      tests,
      (ms / 1000).toFixed(1),
      cpu?.toFixed(1),
    ])
    return [['file', 'tests', 'seconds', 'CPU seconds'], ...rows].map((row) => `${row.join('\t')}\n`).join('')
  }

  /** The last line has the totals. */
  summary() {
    const slowest = this.#durations.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST)
    return [
      ...(slowest.length > 0 ? ['slowest files:'] : []),
      ...slowest.map(({ file, ms }) => `${(ms / 1000).toFixed(1).padStart(8)} s  ${file}`),
      ...this.#failures.map((what) => `FAILED ${what}`),
      `${totals(this.passed, this.failed, this.#skipped)}\n`,
    ].join('\n')
  }
}

function totals(passed, failed, skipped) {
  return `${passed} passed, ${failed} failed${skipped === 0 ? '' : `, ${skipped} skipped`}`
}
