// Parses the target of an HTTP request.

/**
 * The request's target as a URL, in which only the path and the query come from the caller. Undefined for a target that
 * is not a path, such as `*`.
 * @internal
 */
export function urlOf(target = ''): URL | undefined {
  const url = `http://server${target}`
  return target.startsWith('/') && URL.canParse(url) ? new URL(url) : undefined
}
