// The record of the release gate: one line of tab-separated values for each stage that has passed on a commit.
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { firstNewSeed } from '../kit/seeds.mjs'
import { cleanCommit } from './git.mjs'

const RECORD = 'test-results/release-record.tsv'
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
    const record = existsSync(this.#file) ? readFileSync(this.#file, 'utf8') : ''
    return stages.filter(({ name }) => !record.includes(`${this.commit}\t${name}\t`))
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
