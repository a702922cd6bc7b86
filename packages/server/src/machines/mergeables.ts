// Loads user-defined types and rules for mergeable values, from a module that every replica of a group has.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Mergeable } from '@coppice/vkv/core'
import { ExitError, EXIT } from '../base/exit.ts'

/** Returns the list that the module exports by default. */
export async function loadMergeables(file: string | undefined): Promise<readonly Mergeable[] | undefined> {
  if (file === undefined) return undefined
  const wrong = (what: string): ExitError => new ExitError(EXIT.usage, `--mergeables ${file}: ${what}`)
  let module: { readonly default?: unknown }
  try {
    module = (await import(pathToFileURL(resolve(file)).href)) as typeof module
  } catch (error) {
    throw wrong((error as Error).message)
  }
  const { default: list } = module
  if (!Array.isArray(list)) throw wrong("the module's default export must be a list of types and rules")
  const odd = list.findIndex((each) => !isMergeable(each))
  if (odd >= 0) throw wrong(`entry ${odd + 1} is neither a type nor a rule of @coppice/mergeable`)
  return list as readonly Mergeable[]
}

function isMergeable(each: unknown): boolean {
  const { name, merge, judge } = (each ?? {}) as { name?: unknown; merge?: unknown; judge?: unknown }
  return typeof name === 'string' && (typeof merge === 'function' || typeof judge === 'function')
}
