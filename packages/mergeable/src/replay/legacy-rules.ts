// Selects the merge rules of the key-value state machine's versions 4 to 6 (vkv/4 to vkv/6). Every replica runs a merge
// when it applies the log, so an entry that was written under those versions must replay with the same result and the
// same error message.
//
// The selection is a global flag rather than an argument, because custom types call the built-in merges themselves. The
// flag is kept under a registered symbol, because the module that defines a server's custom types can load its own
// instance of this package.

const SCOPE = Symbol.for('@coppice/mergeable: legacy rules')
const scope = ((globalThis as { [SCOPE]?: { isLegacy: boolean } })[SCOPE] ??= { isLegacy: false })

/** Whether the caller runs inside `withLegacyRules`. */
export function isLegacy(): boolean {
  return scope.isLegacy
}

/** Runs `work` synchronously under the merge rules of vkv/4 to vkv/6. */
export function withLegacyRules<T>(work: () => T): T {
  const before = scope.isLegacy
  scope.isLegacy = true
  try {
    return work()
  } finally {
    scope.isLegacy = before
  }
}

let isComparingTexts = false

/** Whether the caller runs inside `withTextDeltas`. */
export function hasTextDeltas(): boolean {
  return isComparingTexts
}

/**
 * Runs `work` synchronously under the rules of vkv/7 to vkv/12, which find the delta between two versions of a `listOf`
 * by comparing their whole texts.
 */
export function withTextDeltas<T>(work: () => T): T {
  const before = isComparingTexts
  isComparingTexts = true
  try {
    return work()
  } finally {
    isComparingTexts = before
  }
}
