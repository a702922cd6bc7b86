// The kinds of values that settings have. Each schema takes the text of a flag or variable, or a value of coppice.json.
import { parseHostPort, parseSize, positiveDuration } from '@coppice/protocol'
import * as z from 'zod'
import { unitAdvice } from '../base/options.ts'
import { note } from '../base/output.ts'

/** A schema from a parser that returns undefined for invalid input. `explain` may give a more exact message. */
function parsedBy<T>(
  parse: (value: string | number) => T | undefined,
  message: string,
  explain?: (value: string | number) => string | undefined,
) {
  return z.union([z.number(), z.string()], message).transform((value, context) => {
    const parsed = parse(value)
    if (parsed !== undefined) return parsed
    context.addIssue({ code: 'custom', message: explain?.(value) ?? message })
    return z.NEVER
  })
}

export const textSchema = z.string().min(1, 'is empty')
export const booleanSchema = z.union([z.boolean(), z.stringbool()], 'must be true or false')
/** A duration with a unit, as milliseconds. */
export const durationSchema = parsedBy(
  (value) => (unitAdvice(value) === undefined ? positiveDuration(value) : undefined),
  'must be a duration such as "500ms", "10s" or "2m"',
  unitAdvice,
)
/** A size, as bytes. */
export const sizeSchema = parsedBy(parseSize, 'must be a size such as "256MiB", "1GB" or "0"')
export const hostSchema = parsedBy(
  (host) => (parseHostPort(`[${host}]:0`) ?? parseHostPort(`${host}:0`))?.host,
  'must be an IP address or host name without a port, such as 0.0.0.0 or ::',
)

/** An array, or text with commas between the items. */
export const itemsSchema = z.union(
  [z.string().transform((text) => text.split(',').map((part) => part.trim())), z.array(z.string())],
  'must be a list',
)

/** A list that is not empty. `item` names an item in errors. */
export function listOf(item: string) {
  return itemsSchema.pipe(z.array(z.string().min(1, `${item} is empty`)).min(1))
}

/** A list of origins, spelled as browsers send them. Other items are no error, because stored settings can contain them. */
export const originsSchema = itemsSchema.transform((items) =>
  items
    .filter((item) => item !== '')
    .flatMap((item) => {
      // A page that was opened from a file has the origin "null".
      if (item === 'null') return item
      if (URL.canParse(item) && /^[^/]+:\/\/[^/?#@*]*\/?$/.test(item)) {
        const { protocol, host } = new URL(item)
        return `${protocol}//${host}`
      }
      note(
        `${JSON.stringify(item)} is not an origin, and is ignored: write https://HOST or https://HOST:PORT, without a path or wildcard`,
      )
      return []
    }),
)
