// The library ws is CommonJS and loads Node's built-in modules with `require`. In a program that esbuild has bundled as
// an ECMAScript module, those calls fall back to a global `require`, which does not exist. This module provides a
// global `require` while ws is being evaluated, so that users need no bundler settings. When ws is not bundled, it has
// its own `require`.
import { createRequire } from 'node:module'

const isLent = !('require' in globalThis)
if (isLent) Object.assign(globalThis, { require: createRequire(process.execPath) })

/** Removes the global `require` again. Evaluation is synchronous, so no other code has seen it. */
export function takeRequireBack(): void {
  if (isLent) Reflect.deleteProperty(globalThis, 'require')
}
