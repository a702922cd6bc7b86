// Compiles a machine's module again when one of its files is saved, under `coppice dev`. The replica notices the new
// file at its next call, and moves the state into a new process.
import { existsSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { hostIsolated, isCodeReplaceable, showInDev, type StoredCode } from '@coppice/machine'
import { compile, withCompiler } from './bundle/compile.ts'
import { storeBundle } from './bundle/stored.ts'

const POLL_MS = 300

export interface Reloadable {
  /** The user's module. */
  readonly file: string
  /** See `Bundle.ownFiles`. */
  readonly ownFiles: readonly string[]
  /** The compiled module that the machine's process loads. */
  readonly running: string
  readonly code: StoredCode
}

/** Watches the user's own files until the group's directory is removed. */
export async function reloadOnSave(machine: Reloadable, log: (message: string) => void): Promise<void> {
  const { file, code } = machine
  const base = dirname(realpathSync(file))
  let { ownFiles } = machine
  const savedAt = (): number =>
    Math.max(...ownFiles.map((each) => statSync(resolve(base, each), { throwIfNoEntry: false })?.ctimeMs ?? 0))
  for (let loadedAt = savedAt(); existsSync(code.directory); await pause(POLL_MS, undefined, { ref: false })) {
    if (savedAt() <= loadedAt) continue
    loadedAt = savedAt()
    let message = `${file} was reloaded`
    try {
      ownFiles = await withCompiler(() => reload(machine))
    } catch (error) {
      message = `${file} was not reloaded: ${(error as Error).message}`
    }
    log(message)
    showInDev({ text: `${message}\n`, key: `${file} ${loadedAt}` })
  }
}

/** Returns the module's own files. Throws, and changes nothing, if the new code cannot take the place of the old. */
async function reload({ file, running, code: { directory, name, deployed } }: Reloadable): Promise<readonly string[]> {
  const temporary = join(directory, 'reloading.mjs')
  const bundle = await compile(file, temporary, true)
  writeFileSync(temporary, `${bundle.code}\n${bundle.sourceMap}`)
  try {
    const trial = await hostIsolated([temporary], true).prepareOne!()
    trial.supervision!.close!()
    // An upgrade cannot be undone, so it must not start before its author has finished writing the step.
    if (trial.digest !== `${name}/${deployed}`)
      throw new Error(`it now defines ${trial.digest}. To upgrade the group, run "coppice restart"`)
    if (!isCodeReplaceable(directory)) throw new Error('the log still holds commands that need the previous code')
    storeBundle(join(directory, `${name}-${deployed}.mjs`), bundle)
    renameSync(temporary, running)
    return bundle.ownFiles
  } finally {
    rmSync(temporary, { force: true })
  }
}
