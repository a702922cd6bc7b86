// A module hook. A module that is imported with `?instance=N` gets its own instances of its package's other modules.

export async function resolve(specifier, context, nextResolve) {
  const resolved = await nextResolve(specifier, context)
  const instance = /\?instance=\d+$/.exec(context.parentURL ?? '')?.[0]
  return instance !== undefined && specifier.startsWith('.') ? { ...resolved, url: resolved.url + instance } : resolved
}
