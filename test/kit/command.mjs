// Runs the coppice command as a user does, and returns its output.
import { spawn } from 'node:child_process'
import { build } from '../../scripts/build.mjs'
import { BUNDLED_COMMAND } from '../../scripts/package/files.mjs'
import { within } from './wait.mjs'
import { WITHOUT_AWS } from './without-aws.mjs'

/** @typedef {{ code: number | null, out: string, err: string }} Ran */
/** @typedef {{ code: number | null, signal: NodeJS.Signals | null }} Ending */
/**
 * @typedef {object} RunOptions
 * @property {string} [cwd]
 * @property {Readonly<Record<string, string>>} [env]
 * @property {string | Uint8Array} [stdin]
 * @property {number} [timeoutMs] Default: two minutes.
 * @property {(child: import('node:child_process').ChildProcess) => void} [onStarted]
 */

/**
 * The bundled command, as users have it. It is built when a test file imports this module; only vitest defines
 * `import.meta.env`. Any other program calls `build` itself.
 */
export const COMMAND = import.meta.env === undefined ? BUNDLED_COMMAND : await build()

const running = new Set()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/**
 * Kills the child if this process exits first. Resolves when the child has ended.
 * @param {import('node:child_process').ChildProcess} child
 * @returns {Promise<Ending>}
 */
export function supervise(child) {
  running.add(child)
  return new Promise((resolve) => {
    child.once('close', (code, signal) => {
      running.delete(child)
      resolve({ code, signal })
    })
  })
}

/**
 * @param {readonly string[]} args
 * @param {RunOptions} [options]
 */
export function runCommand(args, options = {}) {
  return runNode([COMMAND, ...args], options)
}

/**
 * Runs any Node program.
 * @param {readonly string[]} args
 * @param {RunOptions} [options]
 * @param {readonly string[]} [before] A prefix that runs the program elsewhere, such as in a network namespace.
 */
export function runNode(args, options = {}, before = []) {
  const command = [...before, process.execPath, ...args]
  const child = spawn(command[0], command.slice(1), {
    cwd: options.cwd,
    env: { ...withoutSettings(), NO_COLOR: '1', ...options.env },
  })
  const ran = endOf(child)
  child.stdin.end(options.stdin ?? '')
  options.onStarted?.(child)
  return within(`end of ${args.join(' ').slice(0, 100)}`, ran, options.timeoutMs ?? 120_000)
}

/**
 * Resolves with the exit code and the output of a process.
 * @param {import('node:child_process').ChildProcessWithoutNullStreams} child
 * @returns {Promise<Ran>}
 */
export function endOf(child) {
  return new Promise((resolve, reject) => {
    let out = ''
    let err = ''
    child.stdout.on('data', (data) => (out += data))
    child.stderr.on('data', (data) => (err += data))
    child.once('error', reject)
    void supervise(child).then(({ code }) => resolve({ code, out, err }))
  })
}

/**
 * The environment without the Coppice settings of the person who runs the tests. Extra CA certificates are left out
 * too, unless the program downloads packages, because Node takes 0.1 s of CPU time to load them at each start.
 * @returns {NodeJS.ProcessEnv}
 */
export function withoutSettings({ downloads = false } = {}) {
  const omitted = downloads ? /^COPPICE_/ : /^COPPICE_|^NODE_EXTRA_CA_CERTS$/
  const kept = Object.entries(process.env).filter(([name]) => !omitted.test(name))
  return { ...Object.fromEntries(kept), ...WITHOUT_AWS }
}
