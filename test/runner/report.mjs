// Adds up the results of several vitest runs, and names the failures, the slowest files and the time of each stage.
import { relative } from 'node:path'
import { root } from '../../scripts/setup.mjs'

const SLOWEST = 20
/** The summary repeats this much of a failure's message, because the end of the output is often all that is kept. */
const MESSAGE_CHARS = 1_500

/**
 * @typedef {object} StageResult
 * @property {string} name
 * @property {boolean} ok
 * @property {number} tests The number of tests that have passed.
 * @property {number} seconds
 * @property {number} cpu The CPU seconds of its test files.
 */

export class TestReport {
  passed = 0
  #skipped = 0
  #failures = []
  /** One for each test file. */
  #files = []
  /** @type {StageResult[]} */
  #stages = []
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
      const ok = this.failed === failedBefore
      this.#files.push({ file, ok, tests: assertionResults.length, ms: endTime - startTime, cpu: cpuTimes.get(name) })
    }
    if (!ok && this.failed === failedBeforeStage) this.fail(`${stage}: an error outside of any test`)
  }

  /** Returns an empty report for one stage. Stages may overlap, so each has its own. */
  newStage() {
    return new TestReport({ skipsFail: this.#skipsFail })
  }

  /**
   * @param {string} name
   * @param {TestReport} stage
   * @param {number} seconds
   * @returns {StageResult}
   */
  addStage(name, stage, seconds) {
    this.passed += stage.passed
    this.#skipped += stage.#skipped
    this.#failures.push(...stage.#failures)
    this.#files.push(...stage.#files)
    const cpu = stage.#files.reduce((sum, file) => sum + (file.cpu ?? 0), 0)
    const result = { name, ok: stage.failed === 0, tests: stage.passed, seconds, cpu }
    this.#stages.push(result)
    return result
  }

  /** One row of tab-separated values for each file. */
  table() {
    const rows = this.#files.map(({ file, tests, ms, cpu }) => [file, tests, (ms / 1000).toFixed(1), cpu?.toFixed(1)])
    return [['file', 'tests', 'seconds', 'CPU seconds'], ...rows].map((row) => `${row.join('\t')}\n`).join('')
  }

  /** The last line has the totals. */
  summary() {
    const slowest = this.#files.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST)
    const failedFiles = this.#files.filter(({ ok }) => !ok)
    return [
      ...section('slowest files:', slowest, ({ file, ms }) => `${(ms / 1000).toFixed(1).padStart(8)} s  ${file}`),
      ...section('stages:', this.#stages, stageLine),
      ...this.#failures.map((what) => `FAILED ${what}`),
      ...section('failed files:', failedFiles, ({ file }) => `  ${file}`),
      `${totals(this.passed, this.failed, this.#skipped)}\n`,
    ].join('\n')
  }
}

function section(heading, items, lineOf) {
  return items.length === 0 ? [] : [heading, ...items.map(lineOf)]
}

/** @param {StageResult} stage */
function stageLine({ name, ok, seconds, cpu }) {
  const files = cpu === 0 ? '' : ` (CPU time of its files: ${cpu.toFixed(0)} s)`
  return `${seconds.toFixed(0).padStart(8)} s  ${name}: ${ok ? 'ok' : 'FAILED'}${files}`
}

function totals(passed, failed, skipped) {
  return `${passed} passed, ${failed} failed${skipped === 0 ? '' : `, ${skipped} skipped`}`
}
