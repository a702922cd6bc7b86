// A project of somebody who never saw the repository, in a directory of its own.
import { spawn, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { endOf, type Ran, withoutSettings } from '../../kit/command.mjs'
import { within } from '../../kit/index.mjs'

export const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))
const TSC = join(REPOSITORY, 'node_modules/typescript/bin/tsc')

/** Several times what an install without a build takes on a busy host. */
export const HUNG_INSTALL_MS = 3 * 60_000

export interface RunInProject {
  readonly command?: string
  readonly env?: Readonly<Record<string, string>>
  readonly ms?: number
  /**
   * A program that still runs after this time is killed, and runs once more on the project's former files. This is for
   * npm, which hangs in about one of a hundred installs on a busy host, even if it runs no package's script. No server
   * may be running in the project.
   */
  readonly hungMs?: number | undefined
}

export class ForeignProject {
  readonly dir = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-project-')))

  /** Runs a program in it, with nothing of this run's own settings. */
  async run(args: readonly string[], options: RunInProject = {}): Promise<Ran> {
    const { ms = 120_000, hungMs } = options
    const mayRepeat = hungMs !== undefined && process.platform !== 'win32'
    const first = mayRepeat ? await this.#runOrUndo(args, options) : undefined
    return first ?? within(`end of ${args.join(' ')}`, endOf(this.#spawn(args, options)), ms)
  }

  /** Resolves to undefined if the program hung. */
  async #runOrUndo(args: readonly string[], options: RunInProject): Promise<Ran | undefined> {
    const before = `${this.dir}.before`
    cpSync(this.dir, before, { recursive: true, verbatimSymlinks: true })
    const child = this.#spawn(args, options)
    let hasHung = false
    const timer = setTimeout(() => {
      hasHung = true
      // The child may be a shell, whose own child has hung.
      child.kill('SIGSTOP')
      spawnSync('pkill', ['-KILL', '-P', String(child.pid)])
      child.kill('SIGKILL')
    }, options.hungMs)
    try {
      const ran = await endOf(child)
      if (!hasHung) return ran
      process.stderr.write(`repeating what did not end within ${options.hungMs} ms: ${args.join(' ')}\n`)
      this.remove()
      renameSync(before, this.dir)
      return undefined
    } finally {
      clearTimeout(timer)
      rmSync(before, { recursive: true, force: true })
    }
  }

  #spawn(args: readonly string[], { command = process.execPath, env }: RunInProject) {
    // The variables that npm gives its scripts, such as this run, must not reach the npm of another project. The extra
    // CAs stay: behind a proxy that needs them, a package manager would retry every download for minutes.
    const isInherited = (name: string) => name === 'NODE_EXTRA_CA_CERTS' || !/^npm_|^NODE_/i.test(name)
    const inherited = Object.entries(withoutSettings({ downloads: true })).filter(([name]) => isInherited(name))
    return spawn(command, args, {
      cwd: this.dir,
      env: { ...Object.fromEntries(inherited), ...env },
      shell: command === 'npm' && process.platform === 'win32',
    })
  }

  async npm(args: readonly string[], ms?: number, hungMs?: number): Promise<void> {
    const all = [...args, '--no-audit', '--no-fund', '--loglevel=error']
    const ran = await this.run(all, { command: 'npm', hungMs, ...(ms === undefined ? {} : { ms }) })
    expect(ran, `npm ${args.join(' ')}`).toMatchObject({ code: 0 })
  }

  write(file: string, content: string): void {
    mkdirSync(dirname(join(this.dir, file)), { recursive: true })
    writeFileSync(join(this.dir, file), content)
  }

  /**
   * Compiles its files with the strictest reading of our declarations: `skipLibCheck` off, and no types of
   * Node. Answers how many milliseconds it took.
   */
  async compile(
    config: string,
    options: Readonly<Record<string, unknown>>,
    include: readonly string[],
  ): Promise<number> {
    const compilerOptions = { target: 'es2022', lib: ['es2022', 'dom'], strict: true, exactOptionalPropertyTypes: true }
    const settings = { compilerOptions: { ...compilerOptions, skipLibCheck: false, types: [], ...options }, include }
    this.write(config, JSON.stringify(settings))
    const began = performance.now()
    const ran = await this.run([TSC, '-p', config])
    expect(ran.out + ran.err).toBe('')
    expect(ran.code).toBe(0)
    return Math.round(performance.now() - began)
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true })
  }
}
