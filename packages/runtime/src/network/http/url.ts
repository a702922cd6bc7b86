// Parses the target of an HTTP request.

/**
 * Parses the target of an HTTP request as a URL. Only the URL's path and query come from the request; the host is a
 * placeholder. Returns undefined for a target that is not a path, such as `*`.
 */
export function urlOf(target = ''): URL | undefined {
  const url = `http://server${target}`
  return target.startsWith('/') && URL.canParse(url) ? new URL(url) : undefined
}
