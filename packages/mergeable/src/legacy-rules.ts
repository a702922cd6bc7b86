// Selects the merge rules of vkv/4 to vkv/6. A merge runs in the log at every replica, so an entry
// that was written under those versions must replay with the same result and the same error message.
//
// The selection is a dynamic scope rather than an argument, because custom types call the built-in
// merges themselves. It is kept under a registered symbol, because the module that defines a
// server's custom types can load its own instance of this package.

const SCOPE = Symbol.for('@coppice/mergeable: legacy rules')
const scope = ((globalThis as { [SCOPE]?: { isLegacy: boolean } })[SCOPE] ??= { isLegacy: false })

/** Whether the caller runs inside `withLegacyRules`. */
export function isLegacy(): boolean {
  return scope.isLegacy
}

/**
 * Runs `work` synchronously under the merge rules of vkv/4 to vkv/6.
 * @internal
 */
export function withLegacyRules<T>(work: () => T): T {
  const before = scope.isLegacy
  scope.isLegacy = true
  try {
    return work()
  } finally {
    scope.isLegacy = before
  }
}
