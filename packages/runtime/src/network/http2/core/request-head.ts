// Checks the headers of a request (RFC 9113, section 8).
import type { Field } from './hpack.ts'

export interface RequestHead {
  readonly method: string
  /** '' for CONNECT. */
  readonly path: string
  /** As the client sent it, or ''. It is not parsed, because several of etcd's clients send a URL or a list here. */
  readonly authority: string
  /** The value of `content-length`, or -1. */
  readonly contentLength: number
  /** All headers, including the pseudo-headers. */
  readonly fields: readonly Field[]
}

/** Returns undefined if the request is malformed. */
export function parseHead(fields: readonly Field[]): RequestHead | undefined {
  let method: string | undefined
  let scheme: string | undefined
  let path: string | undefined
  let authority: string | undefined
  let at = 0
  for (; at < fields.length && isPseudo(fields[at]!); at++) {
    const { name, value, isValid } = fields[at]!
    if (!isValid) return undefined
    if (name === ':method' && method === undefined) method = value
    else if (name === ':scheme' && scheme === undefined) scheme = value
    else if (name === ':path' && path === undefined) path = value
    else if (name === ':authority' && authority === undefined) authority = value
    else return undefined
  }
  let contentLength = -1
  for (; at < fields.length; at++) {
    const field = fields[at]!
    if (!isRegular(field)) return undefined
    if (field.name !== 'content-length') continue
    if (contentLength >= 0 || !/^\d{1,15}$/.test(field.value)) return undefined
    contentLength = Number(field.value)
  }
  if (!method) return undefined
  const isComplete =
    method === 'CONNECT'
      ? scheme === undefined && path === undefined && authority
      : scheme && (path?.startsWith('/') || (path === '*' && method === 'OPTIONS'))
  return isComplete ? { method, path: path ?? '', authority: authority ?? '', contentLength, fields } : undefined
}

/** Whether a field may follow the pseudo-headers, or be a trailer. */
export function isRegular(field: Field): boolean {
  switch (field.name) {
    case 'connection':
    case 'proxy-connection':
    case 'keep-alive':
    case 'transfer-encoding':
    case 'upgrade':
      return false
    case 'te':
      return field.value === 'trailers' || field.value.toLowerCase() === 'trailers'
    default:
      return field.isValid && !isPseudo(field)
  }
}

export function isPseudo({ name }: Field): boolean {
  return name.charCodeAt(0) === 0x3a
}

/** Returns the value of the first header with this name. */
export function headerOf({ fields }: RequestHead, name: string): string | undefined {
  for (const field of fields) if (field.name === name) return field.value
  return undefined
}
