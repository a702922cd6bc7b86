// Stands in for an adapter whose library `require` cannot load, because it has only ECMAScript modules and Node is older than
// 20.19 or 22.12. This file is copied into the package. It starts to import the adapter at once. The classes can be named
// before that has finished, and all exports work afterwards.
'use strict'

module.exports = function lateAdapter(name, load, kinds) {
  let loaded
  let failure
  load().then(
    (module) => (loaded = module),
    (error) => (failure = error),
  )
  const now = (key) => {
    if (loaded !== undefined) return loaded[key]
    const advice = `use "await import('${name}')", or Node 20.19, 22.12 or newer`
    throw (
      failure ?? new Error(`require('${name}') cannot give ${key} at once on Node ${process.versions.node}: ${advice}`)
    )
  }
  const isInstanceOf = (key) => (value) => loaded !== undefined && value instanceof loaded[key]
  const standIn = (key) =>
    new Proxy(class {}, {
      get: (_, property) => (property === Symbol.hasInstance ? isInstanceOf(key) : now(key)[property]),
      construct: (_, args) => Reflect.construct(now(key), args),
    })

  const exported = {}
  for (const [key, kind] of Object.entries(kinds)) {
    if (kind === 'class') exported[key] = standIn(key)
    else Object.defineProperty(exported, key, { enumerable: true, get: () => now(key) })
  }
  return exported
}
