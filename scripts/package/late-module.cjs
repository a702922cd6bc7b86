// Stands in for an entry point where Node cannot require() an ECMAScript module (before 20.19 and 22.12). This file is
// copied into the package. It starts to load the real module at once: async functions wait for the load, `instanceof`
// works with the classes, and every other export is available when the load has finished.
'use strict'

module.exports = function lateModule(name, load, kinds) {
  let loaded
  const loading = load().then((module) => (loaded = module))
  // A failed load is reported by each call that waits for it.
  loading.catch(() => {})

  const now = (key) => {
    if (loaded !== undefined) return loaded[key]
    throw new Error(
      `require('${name}') cannot give ${key} at once on Node ${process.versions.node}: take "await import('${name}')", or Node 20.19, 22.12 or newer`,
    )
  }
  const asyncFunction =
    (key) =>
    (...args) =>
      loading.then((module) => module[key](...args))
  const knowsItsObjects = (key) => (value) => loaded !== undefined && value instanceof loaded[key]
  const standIn = (key) =>
    new Proxy(class {}, {
      get: (_, property) => (property === Symbol.hasInstance ? knowsItsObjects(key) : now(key)[property]),
      construct: (_, args) => Reflect.construct(now(key), args),
    })

  const exported = {}
  for (const [key, kind] of Object.entries(kinds)) {
    if (kind === 'async') exported[key] = asyncFunction(key)
    else if (kind === 'class') exported[key] = standIn(key)
    else Object.defineProperty(exported, key, { enumerable: true, get: () => now(key) })
  }
  return exported
}
