// A value that stands for unknown content. No validation accepts it, so a field that reads the same with it has a fallback.
// Its properties, elements and results are the placeholder again, so it shows up in what a transform derives from it.

/** Ends a loop such as one that follows `parent` until there is none. */
const MAX_USES = 1_000

export function placeholder(): unknown {
  let uses = 0
  const use = (): unknown => {
    if (++uses > MAX_USES) throw new RangeError('the placeholder has no end')
    return self
  }
  const self: unknown = new Proxy(() => undefined, {
    apply: use,
    get: (_, name) => {
      if (name === Symbol.toPrimitive || name === 'toJSON') return () => '(placeholder)'
      if (name === Symbol.iterator) return () => [use()].values()
      return name === 'then' || typeof name === 'symbol' ? undefined : use()
    },
  })
  return self
}
