// Operations that are whole programs.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freshName, runProgram, settings } from '../context.mjs'

/** Saves the code in the application's folder, and returns the operation that runs it with the given arguments. */
export function programOf(code) {
  const file = join(settings.app, `${freshName()}.mjs`)
  writeFileSync(file, code)
  return (...args) => runProgram(process.execPath, [file, ...args.map(String)])
}
