#!/usr/bin/env node
// Runs the command from its sources. Node's cache keeps them compiled, without their types.
import { enableCompileCache } from 'node:module'
import { join } from 'node:path'

enableCompileCache(join(import.meta.dirname, '../../../node_modules/.cache/node'))
await import('../src/main.ts')
