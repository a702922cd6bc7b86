// One side of a comparison: a process that runs programs on an archived release or on a built clone.
import { fork } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'

const here = fileURLToPath(new URL('.', import.meta.url))

/** A run is too short for the optimizing compiler to pay off. */
const NODE_FLAGS = ['--max-opt=1', '--single-threaded', '--min-semi-space-size=32']

export class Side {
  #dir
  #isTemporary
  #child
  #stderr = ''

  /** `name` is an archived version, `today`, or the directory of a built clone. */
  constructor(name) {
    this.name = name
    this.#isTemporary = RELEASES.includes(name)
    if (this.#isTemporary) {
      this.#dir = mkdtempSync(join(tmpdir(), 'coppice-release-'))
      unpackPackages(this.#dir, name)
      this.version = name
    } else {
      if (/^[\d.]+$/.test(name)) throw new Error(`${name} is not archived; the releases are ${RELEASES.join(', ')}`)
      this.#dir = name === 'today' ? join(here, '../../..') : resolve(name)
      this.version = JSON.parse(readFileSync(join(this.#dir, 'package.json'), 'utf8')).version
    }
  }

  /** Returns the program's observations. If the program ends the process, that is its only observation. */
  async run(program, schedule) {
    if (this.#child === undefined) await this.#start()
    this.#child.send({ program, schedule })
    return (await this.#reply()) ?? [{ id: 'the process', scopes: [], atMs: -1, value: 'crashed', note: this.#stderr }]
  }

  async close() {
    this.#child?.kill()
    if (this.#child !== undefined) await this.#reply()
    if (this.#isTemporary) rmSync(this.#dir, { recursive: true, force: true })
  }

  async #start() {
    const options = { serialization: 'advanced', execArgv: NODE_FLAGS, stdio: ['ignore', 'ignore', 'pipe', 'ipc'] }
    this.#stderr = ''
    this.#child = fork(join(here, 'side-main.mjs'), [this.#dir], options)
    this.#child.stderr.on('data', (text) => (this.#stderr = (this.#stderr + text).slice(-2_000)))
    if ((await this.#reply()) === undefined) throw new Error(`${this.name} could not be loaded: ${this.#stderr}`)
  }

  /** Resolves with the next message, or with undefined when the process has ended. */
  #reply() {
    const child = this.#child
    return new Promise((done) => {
      const onClose = () => done((this.#child = undefined))
      child.once('close', onClose).once('message', (message) => (child.off('close', onClose), done(message)))
    })
  }
}
