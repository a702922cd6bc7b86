// The record of the release gate: one line of tab-separated values for each stage that has passed on a commit. The
// records of other machines count too, if they are copied into folders below test-results.
import { appendFileSync, existsSync, globSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { firstNewSeed } from '../kit/seeds.mjs'
import { cleanCommit } from './git.mjs'

const RECORD = 'test-results/release-record.tsv'
const ALL_RECORDS = 'test-results/**/release-record.tsv'
const COLUMNS = ['commit', 'stage', 'seed', 'tests', 'seconds']

export class ReleaseRecord {
  #repository
  #file

  /** @param {string} repository Its working tree must be clean. */
  constructor(repository) {
    this.#repository = repository
    this.#file = join(repository, RECORD)
    this.commit = cleanCommit(repository)
    // The commit decides the seed, so that a stage that has failed cannot pass on the next day's seeds.
    this.seed = firstNewSeed(parseInt(this.commit.slice(0, 4), 16))
  }

  /**
   * Returns the stages that have not passed on this commit.
   * @template {{ name: string }} Stage
   * @param {readonly Stage[]} stages
   */
  missing(stages) {
    const files = globSync(ALL_RECORDS, { cwd: this.#repository })
    const records = files.map((file) => readFileSync(join(this.#repository, file), 'utf8'))
    return stages.filter(({ name }) => !records.some((record) => record.includes(`${this.commit}\t${name}\t`)))
  }

  /**
   * Says whether this commit has passed all of these stages.
   * @param {readonly { name: string }[]} stages
   */
  verdict(stages) {
    const missing = this.missing(stages).map(({ name }) => name)
    const ok = missing.length === 0
    return {
      ok,
      text: `commit ${this.commit} ${ok ? 'has passed every stage' : `has yet to pass ${missing.join(', ')}`}`,
    }
  }

  /**
   * Records a stage if it has passed. Throws if the working tree has changed meanwhile.
   * @param {import('./report.mjs').StageResult} result
   */
  add({ name, ok, tests, seconds }) {
    if (cleanCommit(this.#repository) !== this.commit)
      throw new Error(`the run began on commit ${this.commit}, but another is now checked out`)
    if (!ok) return
    mkdirSync(dirname(this.#file), { recursive: true })
    if (!existsSync(this.#file)) this.#append(COLUMNS)
    this.#append([this.commit, name, this.seed, tests, seconds.toFixed(0)])
  }

  #append(row) {
    appendFileSync(this.#file, `${row.join('\t')}\n`, { flush: true })
  }
}
