// The page's addresses, such as #/key/app/config. They are fragments, so they work below any path of a proxy, and the
// browser's history needs no help.
import { hexOf } from './value-text.ts'

const VIEWS = [
  'cluster',
  'keys',
  'key',
  'new-key',
  'locks',
  'lock',
  'semaphore',
  'queues',
  'queue',
  'jobs',
  'job',
  'work',
  'events',
] as const

export interface Address {
  readonly view: (typeof VIEWS)[number]
  /** What the view shows, in hexadecimal: a key, a prefix, a filter or a time range. */
  readonly subject: string
}

export function linkTo(view: Address['view'], subject = ''): string {
  const path = subject.replace(/../g, (pair) => {
    const char = String.fromCharCode(parseInt(pair, 16))
    return /[\w./:@~-]/.test(char) ? char : `%${pair.toUpperCase()}`
  })
  return path === '' ? `#/${view}` : `#/${view}/${path}`
}

/** Any other fragment leads to the cluster, and names the charts' time range. */
export function addressOf(fragment: string): Address {
  const [, name, path = ''] = /^#\/([^/]*)\/?(.*)$/s.exec(fragment) ?? []
  const view = VIEWS.find((each) => each === name)
  if (view === undefined) return { view: 'cluster', subject: hexOf(fragment.slice(1)) }
  const subject = path.replace(/%([\da-f]{2})|./gisu, (char, pair?: string) => pair?.toLowerCase() ?? hexOf(char))
  return { view: view === 'key' && subject === '' ? 'keys' : view, subject }
}

/** The folders that contain a name, outermost first. A name that ends with a slash is the last of them. */
export function foldersOf(hex: string): string[] {
  return [...hex.matchAll(/../g)].filter(([pair]) => pair === '2f').map(({ index }) => hex.slice(0, index + 2))
}
