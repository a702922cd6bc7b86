// Finds the machine in a user's compiled module.
import { pathToFileURL } from 'node:url'
import type { AnyDefinition } from '../core/definition.ts'
import type { AnyMachine } from '../define.ts'

/**
 * Loads a module into this process, and returns the definitions of the one machine that it exports, oldest first.
 * Node.js caches modules, so a process that needs a fresh instance of a module passes a new number as `instance`.
 */
export async function definitionsIn(file: string, instance = 0): Promise<readonly AnyDefinition[]> {
  const url = pathToFileURL(file).href + (instance === 0 ? '' : `?${instance}`)
  const exported = Object.values((await import(url)) as object)
  const machines = exported.filter((each): each is AnyMachine =>
    Array.isArray((each as AnyMachine | undefined)?.versions),
  )
  if (machines.length !== 1)
    throw new Error(
      `the module must export exactly one state machine created with defineMachine, but exports ${machines.length}`,
    )
  return machines[0]!.versions
}

/** Like `definitionsIn`, but returns only the newest definition. */
export async function definitionIn(file: string, instance = 0): Promise<AnyDefinition> {
  return (await definitionsIn(file, instance)).at(-1)!
}
