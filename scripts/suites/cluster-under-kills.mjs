// A cluster of real processes whose primary is killed (kill -9) every five seconds.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from '../setup.mjs'

const COMMAND = join(root, 'packages', 'cli', 'bin', 'coppice.js')
const EVERY_MS = 5_000

export class ClusterUnderKills {
  #dir = mkdtempSync(join(tmpdir(), 'coppice-kills-'))
  #dev
  #timer
  #killing = Promise.resolve()
  kills = 0

  /** Resolves with the cluster's address when it is ready. The first kill follows after five seconds. */
  async start() {
    const args = [COMMAND, 'dev', '--data', join(this.#dir, 'data'), '--port', '0']
    const env = { ...process.env, NO_COLOR: '1' }
    this.#dev = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'], env })
    let out = ''
    const url = await new Promise((resolve, reject) => {
      const hear = (data) => {
        out += data
        const ready = /ready: (coppice:\/\/\S+)/.exec(out)
        if (ready !== null) resolve(ready[1])
      }
      this.#dev.stdout.on('data', hear)
      this.#dev.stderr.on('data', hear)
      this.#dev.once('close', () => reject(new Error(`coppice dev ended: ${out}`)))
    })
    this.#timer = setInterval(() => (this.#killing = this.#killPrimary()), EVERY_MS)
    return url
  }

  // A group may have no primary during a change. The next kill follows soon.
  async #killPrimary() {
    const args = [COMMAND, '--data', join(this.#dir, 'data'), 'chaos', 'kill', 'primary']
    const child = spawn(process.execPath, args, { stdio: 'ignore' })
    const code = await new Promise((resolve) => child.once('close', resolve))
    if (code === 0) this.kills++
  }

  async end() {
    clearInterval(this.#timer)
    await this.#killing
    if (this.#dev !== undefined && this.#dev.exitCode === null) {
      const closed = new Promise((resolve) => this.#dev.once('close', resolve))
      this.#dev.kill('SIGTERM')
      await closed
    }
    rmSync(this.#dir, { recursive: true, force: true })
  }
}
