// Reads the credentials in an authorization header.

/** The content of an authorization header. */
export interface Presented {
  /** In lower case, or '' if the header has only a token, as etcd's clients send it. */
  readonly scheme: string
  /** The user name of basic authentication, or ''. */
  readonly name: string
  /** A token or a password, or ''. */
  readonly secret: string
}

export function presentedIn(header = ''): Presented {
  const [first = '', second] = header.trim().split(/\s+/)
  const scheme = first.toLowerCase()
  if (scheme === 'basic') {
    const pair = Buffer.from(second ?? '', 'base64').toString()
    const colon = pair.indexOf(':')
    return { scheme, name: pair.slice(0, Math.max(0, colon)), secret: pair.slice(colon + 1) }
  }
  if (second === undefined && scheme !== 'bearer') return { scheme: '', name: '', secret: first }
  return { scheme, name: '', secret: second ?? '' }
}
