// Makes a directory with its parents. Node's own `recursive` goes on for ever where the system
// makes no directories and says that the parent is missing, as below /proc.
import { mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

/** Nothing happens when it is there. Throws as `mkdirSync` does. */
export function makeDirectory(path: string): void {
  if (isDirectory(path)) return
  const parent = dirname(path)
  if (parent !== path) makeDirectory(parent)
  try {
    mkdirSync(path)
  } catch (error) {
    // Another process made it meanwhile.
    if (!isDirectory(path)) throw error
  }
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}
